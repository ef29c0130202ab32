{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* The labels of the members' pods. */}}
{{- define "oskr.labels" -}}
{app.kubernetes.io/name: oskr, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{/* What follows a pod's name in its DNS name. */}}
{{- define "oskr.domain" -}}
{{ .Release.Name }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "oskr.pod" -}}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ merge (dict "kubernetes.io/arch" "amd64") .Values.nodeSelector | toJson }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "oskr.container" -}}
image: {{ required "set image: build it from deploy/Containerfile" .Values.image | quote }}
# The image's working directory belongs to another user.
workingDir: /
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "oskr.identity" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: MEMBER_HOST
  value: $(POD_NAME).{{ include "oskr.domain" . }}
{{- end }}
