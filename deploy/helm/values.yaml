# SPDX-License-Identifier: Apache-2.0
# See docs/operating/kubernetes.md. The mode and the store's capacity are options of `oskr init`.

# Required: an image built from deploy/Containerfile, with its tag or digest.
image: ""
# An upgrade refuses a new image while only some members are ready, unless it is named here too.
forceImage: ""
imagePullPolicy: ""
imagePullSecrets: []

# The objects' NAME is fullnameOverride, or else RELEASE-nameOverride, or else RELEASE. Set one in
# a parent chart. Hosts and volumes are named after it, so it cannot change after the installation.
nameOverride: ""
fullnameOverride: ""

# The number of pods. Pod I runs the bundle in the Secret NAME-member-I.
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
sentinel:
  # The discovery port for Sentinel clients, 26379.
  enabled: true
  # A Secret with the key `password`, for that port. Without one it tells anybody the members' names.
  passwordSecret: ""
# `oskr start --failover`: on, off or auto. By default, a new cluster has it on if sentinel.enabled,
# and one from an earlier release keeps auto. See docs/redis/failover.md.
failover: ""
# Further options of `oskr start`, one word each.
extraArgs: []

# The clients' Service. It also takes nodePort, clusterIP, loadBalancerIP, loadBalancerClass,
# loadBalancerSourceRanges, externalTrafficPolicy, internalTrafficPolicy and trafficDistribution.
service:
  type: ClusterIP
  port: 6379
  labels: {}
  annotations: {}

# The pause between the pods of a rolling update. Keep it longer than DNS caches a name, so that
# clients can find one new pod before the next one stops.
minReadySeconds: 35

# Each member's volume. Kubernetes refuses to change these after the installation.
storage:
  size: 4Gi
  # Empty selects the cluster's default class.
  className: ""

# For a store of 256 MiB. If clients rewrite all of it, allow six times the capacity plus 1 GiB.
resources:
  requests:
    cpu: "1"
    memory: 2Gi

# No two members run on nodes with the same value of this label. Empty lets them share a node.
topologyKey: kubernetes.io/hostname
# These apply in addition. A constraint without a labelSelector selects the members.
affinity: {}
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""

# The common ones go on all objects and pods. None replaces a label of the selector.
commonLabels: {}
commonAnnotations: {}
statefulSetAnnotations: {}
podLabels: {}
podAnnotations: {}

# Added to each member's pod; the last two, to its container `oskr`.
extraContainers: []
extraVolumes: []
extraVolumeMounts: []
extraEnv: []

# Any user but root will do. The member reads its Secrets and its volume through fsGroup.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
