# Build the image from the Containerfile, and push it to your registry.
image:
  repository: redraft
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of shards. See docs/operate/kubernetes.md before you change it with helm upgrade.
shards: 1
# The number of nodes in each shard: 1, 3, 5 or 7. It cannot be changed with helm upgrade.
replicas: 3
clusterDomain: cluster.local

auth:
  # A Secret with the keys `password` and `cluster-secret`. Without one, the chart creates a Secret from the next two
  # values, or from random ones, and keeps it on upgrades and after an uninstall.
  existingSecret: ""
  password: ""
  clusterSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. All client and peer ports then use only TLS.
  existingSecret: ""
  # Whether clients must present a certificate: "yes", "optional" or "no".
  authClients: "no"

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

# The one address for clients.
service:
  type: ClusterIP
  port: 6379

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
