# SPDX-License-Identifier: Apache-2.0
# See docs/operating/kubernetes.md. The mode and the store's capacity are options of `oskr init`.

# Required: an image built from deploy/Containerfile, with its tag or digest.
image: ""
imagePullSecrets: []

# The number of pods. Pod I runs the bundle in the Secret RELEASE-member-I.
members: 3
clusterDomain: cluster.local

# A Secret with the key `password`. Required, unless clients must present certificates.
passwordSecret: ""
tls:
  # A Secret with `tls.crt` and `tls.key`. With it, clients must use TLS.
  secret: ""
  # Whether clients need a certificate from that Secret's `ca.crt`.
  clientCertificates: false
sentinelName: mymaster
# Further options of `oskr start`, one word each.
extraArgs: []

# Each member's volume. Kubernetes refuses to change these after the installation.
storage:
  size: 4Gi
  # Empty selects the cluster's default class.
  className: ""

# For a store of 256 MiB. Under load, a member may use five times the store's capacity.
resources:
  requests:
    cpu: "1"
    memory: 2Gi

# No two members run on nodes with the same value of this label. Empty lets them share a node.
topologyKey: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Any user but root will do. The member reads its Secrets and its volume through fsGroup.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
