# SPDX-License-Identifier: Apache-2.0
# Empty volumes form a cluster only while the ConfigMap RELEASE-bootstrap exists. The operator
# creates it and this Job deletes it. It is not in the chart, so no sync or rollback restores it.
{{- $name := print .Release.Name "-bootstrap" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{ include "oskr.labels" . }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    spec:
      {{- include "oskr.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      restartPolicy: Never
      containers:
        - name: end-bootstrap
          {{- include "oskr.container" . | nindent 10 }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {cpu: 500m, memory: 64Mi}
          command:
            - python3
            - -ISc
            - |
              {{- .Files.Get "files/end_bootstrap.py" | trim | nindent 14 }}
          args:
            - /api/v1/namespaces/{{ .Release.Namespace }}/configmaps/{{ $name }}
            {{- range until (int .Values.members) }}
            - {{ $.Release.Name }}-{{ . }}.{{ include "oskr.domain" $ }}
            {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{ include "oskr.labels" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{ include "oskr.labels" . }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}]
    verbs: [get, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{ include "oskr.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
