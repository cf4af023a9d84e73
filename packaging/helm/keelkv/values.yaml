# docs/guide/deploy.md explains the steps.

# Raise it to grow. To shrink, lower it by one, and run `keelctl remove POD` when that pod is gone.
# To grow after shrinking, also renew the certificates, and run `keelctl admit ID`.
replicas: 3

# The name of the cluster and its objects; by default the release's. It cannot change later.
# Set it if this chart is a dependency, because the application's objects may have the release's name.
fullnameOverride: ""

image:
  repository: keelkv  # may include a tag or a digest
  tag: ""  # or a digest; by default the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The Secret with the files of packaging/make-secrets; by default it has the cluster's name. The chart generates no
# secret, because `helm template` would generate another one each time.
existingSecret: ""
# An issuer of cert-manager, such as {name: my-ca, kind: ClusterIssuer}. The chart then requests a certificate for each
# pod, and the Secret above needs only `token` and `password`.
certificateIssuer: {}
# TLS on every port. Without it, only the network policy protects the peer port. Choose before the first start.
tls: true
# Lets only the cluster's own pods reach the peer port. Not every network plugin enforces it.
networkPolicy: true
# Who else may reach the client and admin ports, as in `from` of a NetworkPolicy; by default everybody.
allowFrom: []

# Further flags of keelkv, without their dashes: {maxmemory: 256mb, log-level: info}.
settings: {}

# Kubernetes does not let these change later. The log takes up to 4 GiB, and snapshots need room too.
storage:
  size: 10Gi
  className: ""

# keelkv takes a little less than half of the memory limit for data. These two requests follow a lower limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Whether equal shares in all zones, and a node for each pod, are "preferred" or "required".
spread:
  zones: preferred
  nodes: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""

# Set the three ids to null where the platform assigns them.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
podAnnotations: {}
podLabels: {}

# The cluster records its members' addresses, so do not change the domain or the peer port later.
clusterDomain: cluster.local
ports: {client: 6379, peer: 7101, admin: 9101}
# "[::]" for IPv6.
listenHost: 0.0.0.0

# For your own service. All three can refer to the chart's variables, as in "$(KEELKV_CLUSTER)".
command: []
args: []
env: []
