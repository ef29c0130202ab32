# SPDX-License-Identifier: Apache-2.0
# For clients: any member that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "oskr.labels" . }}
spec:
  selector: {{ include "oskr.labels" . }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
# The members' DNS names, which they need in order to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  labels: {{ include "oskr.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "oskr.labels" . }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: http, port: 7000, targetPort: http}
    - {name: peer, port: 7100, targetPort: peer}
