{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/*
`helm upgrade --reuse-values` does not read this chart's values.yaml, so every template must work
without the values that an earlier chart lacked.
*/}}

{{/* Names the objects, and so the members' hosts and volumes. Its default must never change. */}}
{{- define "oskr.name" -}}
{{- $name := .Values.fullnameOverride | default (list .Release.Name .Values.nameOverride | compact | join "-") }}
{{- if gt (len $name) 52 }}
{{- fail (print "the name " $name " exceeds a StatefulSet's 52 characters: set fullnameOverride") }}
{{- end }}
{{- $name }}
{{- end }}

{{/* Selects the members' pods, and not those of another store in the same release. */}}
{{- define "oskr.selector" -}}
{{ dict "app.kubernetes.io/name" "oskr" "app.kubernetes.io/instance" (include "oskr.name" .) | toJson }}
{{- end }}

{{/* Takes a list: the root, and the object's own labels and annotations. */}}
{{- define "oskr.metadataWith" -}}
{{- $root := first . -}}
labels: {{ merge (include "oskr.selector" $root | fromJson) (index . 1 | default dict) ($root.Values.commonLabels | default dict) | toJson }}
annotations: {{ merge (dict) (index . 2 | default dict) ($root.Values.commonAnnotations | default dict) | toJson }}
{{- end }}

{{- define "oskr.metadata" -}}
{{ include "oskr.metadataWith" (list . nil nil) }}
{{- end }}

{{/* The given affinity, plus the rule of topologyKey. */}}
{{- define "oskr.affinity" -}}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- with .Values.topologyKey }}
{{- $key := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $rule := dict "topologyKey" . "labelSelector" (dict "matchLabels" (include "oskr.selector" $ | fromJson)) }}
{{- $_ := set $affinity "podAntiAffinity" (set $anti $key (append (get $anti $key | default list) $rule)) }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{/* Not empty if the members have a discovery port. */}}
{{- define "oskr.sentinel" -}}
{{ if dig "enabled" true (.Values.sentinel | default dict) }}true{{ end }}
{{- end }}

{{/* YAML reads on and off as booleans. */}}
{{- define "oskr.failover" -}}
{{- $when := .Values.failover }}
{{- if kindIs "bool" $when }}{{ ternary "on" "off" $when }}{{ else }}{{ $when | default "" }}{{ end }}
{{- end }}

{{/* What follows a pod's name in its DNS name. */}}
{{- define "oskr.domain" -}}
{{ include "oskr.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/*
A rollout stops a ready pod although one with a lower number is unready, which can cost the quorum.
A store that serves nothing, or whose last rollout is stuck, may need the new image.
*/}}
{{- define "oskr.checkRollout" -}}
{{- if and .Release.IsUpgrade (ne (.Values.forceImage | default "") .Values.image) }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "oskr.name" .) }}
{{- $ready := int .status.readyReplicas }}
{{- $changes := ne (first .spec.template.spec.containers).image $.Values.image }}
{{- $settled := eq (int .status.updatedReplicas) (int .status.replicas) }}
{{- if and $changes $settled (gt $ready 0) (lt $ready (int .spec.replicas)) }}
{{- fail (print "only " $ready " of " .spec.replicas " members are ready, so a rollout could stop service: repair them first, or set forceImage=" $.Values.image) }}
{{- end }}
{{- end }}
{{- end }}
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
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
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
