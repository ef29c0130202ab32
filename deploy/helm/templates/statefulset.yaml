# SPDX-License-Identifier: Apache-2.0
{{- if not (or .Values.passwordSecret .Values.tls.clientCertificates) }}
{{- fail "set passwordSecret or tls.clientCertificates" }}
{{- end }}
{{- if and .Values.tls.clientCertificates (not .Values.tls.secret) }}
{{- fail "tls.clientCertificates needs tls.secret" }}
{{- end }}
{{- include "oskr.checkRollout" . }}
{{- $sentinel := include "oskr.sentinel" . }}
{{- $sentinelSecret := and $sentinel (.Values.sentinel).passwordSecret }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "oskr.name" . }}
  {{- include "oskr.metadataWith" (list . nil .Values.statefulSetAnnotations) | nindent 2 }}
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ include "oskr.name" . }}-members
  # No member is ready without a quorum, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: {{ hasKey .Values "minReadySeconds" | ternary .Values.minReadySeconds 35 }}
  selector:
    matchLabels: {{ include "oskr.selector" . }}
  template:
    metadata:
      {{- include "oskr.metadataWith" (list . .Values.podLabels .Values.podAnnotations) | nindent 6 }}
    spec:
      {{- include "oskr.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      affinity: {{ include "oskr.affinity" . }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- $members := dict "labelSelector" (dict "matchLabels" (include "oskr.selector" $ | fromJson)) }}
        {{- range . }}
        - {{ hasKey . "labelSelector" | ternary . (merge (deepCopy .) $members) | toJson }}
        {{- end }}
      {{- end }}
      initContainers:
        - name: prepare
          {{- include "oskr.container" . | nindent 10 }}
          resources: {{ toJson .Values.resources }}
          command:
            - sh
            - -c
            - |
              {{- .Files.Get "files/prepare.sh" | trim | nindent 14 }}
          env:
            {{- include "oskr.identity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/oskr}
            - {name: bundle, mountPath: /etc/oskr/bundle}
            {{- range until (int .Values.members) }}
            - {name: member-{{ . }}, mountPath: /secrets/{{ . }}, readOnly: true}
            {{- end }}
      containers:
        - name: oskr
          {{- include "oskr.container" . | nindent 10 }}
          resources: {{ toJson .Values.resources }}
          command:
            - sh
            - -c
            - |
              {{- .Files.Get "files/start.sh" | trim | nindent 14 }}
            - sh
          args:
            - /etc/oskr/bundle
            - --data=/var/lib/oskr/data
            - --state=/tmp/ran
            - --listen=0.0.0.0:6379
            - --advertise=$(MEMBER_HOST):6379
            - {{ print "--sentinel-name=" .Values.sentinelName | quote }}
            {{- if .Values.passwordSecret }}
            - --requirepass-file=/etc/oskr/password/password
            {{- end }}
            {{- if .Values.tls.secret }}
            - --tls-cert=/etc/oskr/tls/tls.crt
            - --tls-key=/etc/oskr/tls/tls.key
            {{- end }}
            {{- if .Values.tls.clientCertificates }}
            - --tls-ca=/etc/oskr/tls/ca.crt
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "oskr.identity" . | nindent 12 }}
            - name: FAILOVER_OPTIONS
              value: >-
                {{- with include "oskr.failover" . }}
                --failover={{ . }}
                {{- end }}
                {{- if $sentinel }}
                --sentinel-listen=0.0.0.0:26379
                {{- end }}
                {{- if $sentinelSecret }}
                --sentinel-requirepass-file=/etc/oskr/sentinel/password
                {{- end }}
            - name: BOOTSTRAP
              valueFrom:
                configMapKeyRef: {name: {{ include "oskr.name" . }}-bootstrap, key: when, optional: true}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: http, containerPort: 7000}
            - {name: peer, containerPort: 7100}
            {{- if $sentinel }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          # Opening the data does not fail /livez, however long it takes.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            exec:
              command:
                - python3
                - -ISc
                - |
                  {{- .Files.Get "files/pod_ready.py" | trim | nindent 18 }}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/oskr}
            - {name: bundle, mountPath: /etc/oskr/bundle, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.passwordSecret }}
            - {name: password, mountPath: /etc/oskr/password, readOnly: true}
            {{- end }}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /etc/oskr/tls, readOnly: true}
            {{- end }}
            {{- if $sentinelSecret }}
            - {name: sentinel, mountPath: /etc/oskr/sentinel, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - {name: bundle, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
        {{- range until (int .Values.members) }}
        - name: member-{{ . }}
          secret: {secretName: {{ include "oskr.name" $ }}-member-{{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.passwordSecret }}
        - name: password
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.tls.secret }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $sentinelSecret }}
        - name: sentinel
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  # Kubernetes refuses any change to these, so they get no labels or annotations.
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
