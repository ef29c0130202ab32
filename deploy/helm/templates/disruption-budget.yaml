# SPDX-License-Identifier: Apache-2.0
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "oskr.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "oskr.labels" . }}
