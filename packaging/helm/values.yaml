# Build the image from the Containerfile, and push it to your registry.
image:
  repository: redraft
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of shards. See docs/operate/kubernetes.md before you change it with helm upgrade.
shards: 1
# The number of nodes in each shard: 1, 3, 5 or 7. A change adds or removes members.
replicas: 3
clusterDomain: cluster.local

# Whether an installation onto empty volumes bootstraps a new cluster. New shards join a running cluster in any case.
# If you render the chart without access to the cluster, as Argo CD does, set it to false once the cluster runs.
bootstrap: true

auth:
  # A Secret with the keys `password`, `cluster-secret` and, for sidecars, `proxy-secret`. Without one, the chart creates
  # a Secret from the next three values, or from random ones, and keeps it on upgrades and after an uninstall.
  existingSecret: ""
  password: ""
  clusterSecret: ""
  proxySecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. All client and peer ports then use only TLS.
  existingSecret: ""
  # Whether clients must present a certificate: "yes", "optional" or "no".
  authClients: "no"

# A node may need shutdown-timeout (10 s) for its clients, and as long again for its archive. Raise both together.
terminationGracePeriodSeconds: 60

# Further lines of redraft.conf.
configuration: |
  maxmemory 2gb

# See docs/operate/sizing.md.
resources:
  requests: {cpu: "1", memory: 4Gi}
  limits: {memory: 4Gi}
persistence:
  size: 20Gi
  storageClass: ""

placement:
  # Two nodes of a shard never share a machine. Turn this off only for tests on a single machine.
  separateMachines: true
  # The number of zones over which the nodes of a shard must be spread. 0 only prefers different zones, for clusters
  # without any.
  zones: 3
  nodeSelector: {}
  tolerations: []

# Where availability-zone comes from:
#   label      the pod's label topology.kubernetes.io/zone, which Kubernetes sets from 1.35
#   endpoints  the EndpointSlices of this namespace. The chart creates a Role that may list them.
#   auto       label from Kubernetes 1.35, and endpoints before
#   none       the setting stays empty
zoneFrom: auto

# The one address for clients.
service:
  type: ClusterIP
  port: 6379
  annotations: {}

# For all objects and pods.
commonLabels: {}
priorityClassName: ""

statefulSetAnnotations: {}

# For the nodes' pods. The lists take Kubernetes' own syntax.
podLabels: {}
podAnnotations: {}
# An existing service account.
serviceAccountName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []

# For the pods of the jobs that bootstrap, back up, restore, rebalance and remove members.
jobs:
  podLabels: {}
  podAnnotations: {}
  resources: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# A ServiceMonitor and the alert rules, for the Prometheus Operator.
monitoring:
  enabled: false
  labels: {}

backup:
  enabled: false
  schedule: "0 3 * * *"
  # Older backups are deleted after a new one has been verified.
  keepDays: 7
  # The claim that holds the backups. Without one, the chart creates it.
  existingClaim: ""
  size: 50Gi
  storageClass: ""

# A continuous archive in /archive, for point-in-time recovery. Set archive-days in `configuration`.
archive:
  enabled: false
  # How many nodes of each shard archive. A second one covers the time in which the first is down.
  nodes: 2
  # All pods mount this claim, so it needs the access mode ReadWriteMany. Without one, the chart creates it.
  existingClaim: ""
  size: 100Gi
  storageClass: ""

# While `from` is set, each installation or upgrade starts a job that restores into pods with empty volumes. It never
# overwrites data. See docs/operate/kubernetes.md.
restore:
  # /backup for the newest backup, /backup/NAME for another one, /archive, or a path in jobs.extraVolumeMounts.
  from: ""
  # For an archive: RFC 3339 with a zone. The default is its newest state.
  toTime: ""
  # The number of the one shard to restore into the running cluster. 0 restores all shards.
  shard: 0
  # Further options of redraft-admin restore, such as --to-index or --cluster.
  options: ""
