# See docs/guide/kubernetes.md and docs/reference/kubernetes.md. NAME is the release's name, plus
# "-quorate" unless it has that word.

# For a parent chart's `condition`. This chart does not read it.
enabled: true

image: quorate:0.8.0
imagePullSecrets: []

# The number of nodes, at least 3. Change it with `helm upgrade`, which drains the nodes that leave.
replicas: 3

# Each node's volume. Kubernetes refuses to change these after the installation.
storage:
  size: 10Gi
  class: ""

# The memory limit is also the node's budget. From 1Gi on, data may take three quarters of it, but at
# most half of the host's memory.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# Flags of `quorate serve` without their dashes, such as {shards: 8, bootstrap: never}.
settings: {}

# Open port 7484 for Redis Cluster libraries.
redisCluster: true
# More ports. `options` has the other parts of --listener, where $(POD) is the pod's name:
#   - {name: sentinel, port: 26379, options: "mode=sentinel,master=standalone"}
listeners: []

# The Service for clients.
service:
  # Default: ClusterIP.
  type: ""
  annotations: {}
  loadBalancerSourceRanges: []
  # Such as PreferDualStack. Nodes listen on IPv4 and IPv6.
  ipFamilyPolicy: ""

networkPolicy:
  # Only nodes may reach the peer port.
  enabled: false
  # Who may reach the other ports besides the chart's own pods, as a NetworkPolicy's `from`.
  # Default: everyone.
  clients: []

# Pods whose node is not started, such as [quorate-0]. It takes effect when the pod is deleted.
maintenance: []

# Jobs to leave out: check, drain or bind. Without drain, check refuses to scale down.
skipJobs: []
# After this long without an answer, a drain fails, and a waiting hook explains why it waits.
unreachableSeconds: 60

# How long a terminating pod keeps serving while a shard needs it for its majority.
stopWaitSeconds: 300

# One node per machine.
antiAffinity: true
# Spread pods and replicas by topology.kubernetes.io/zone. Needs Kubernetes 1.34 or later, and the
# feature gate PodTopologyLabelsAdmission, which is on by default from 1.35.
zones: false

# These apply to all pods.
nodeSelector: {}
tolerations: []
podAnnotations: {}
podLabels: {}
priorityClassName: ""
# An existing account. Its token is not mounted.
serviceAccountName: ""
# The user and group of the processes and the volumes.
userId: 7480
# Set no ids, because the platform assigns them, as OpenShift does.
assignedIds: false
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# With settings.tls-serving-cert: the path of its CA, for the chart's Jobs and the archiver.
servingCa: ""

secrets:
  # Has ca.crt, tls.crt and tls.key. Default: NAME-tls.
  tls: ""
  # Has the `password` of the user admin. Default: NAME-admin.
  admin: ""
  # Create both, for a trial. Helm's record of the release then holds them too.
  generate: false

# ACL rules, and a secret with the key `password` and, during a rotation, `old-password`:
#   shop: {rules: "on ~shop:* &shop:* +@all -@admin", secret: shop-password}
users: {}

# Raft keyspaces to create or alter. Each needs its `number`. `shards` (default 16) applies only to
# a new one. A number that is in use needs its keyspace's name. An omitted quota or policy is
# removed, but removing an entry drops nothing. For example:
#   cache: {number: 1, quota: 2G, eviction: allkeys-lru}
# `rf` and `spanZones` stay as they are if omitted. Two zones of two pods each need both:
#   default: {number: 0, rf: 4, spanZones: true}
keyspaces: {}

# Scheduled backups.
backup:
  enabled: true
  schedule: "0 3 * * *"
  keep: 7
  # s3://BUCKET/PREFIX. Default: the volume NAME-backups.
  s3: ""
  # A secret with the AWS_* variables. Its entry `credentials`, an AWS credentials file, can be
  # rotated without a restart.
  s3Secret: ""
  # A secret whose entry `key` is the encryption key. Default: no encryption.
  keySecret: ""
  # admin, or one of `users` with +@backup.
  user: admin
  # Choose a class that does not fail together with the nodes' volumes.
  storage: {size: 80Gi, class: ""}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 256Mi}

# The archive for point-in-time recovery. Values are as for `backup`; the volume is NAME-archive.
archive:
  enabled: false
  # Such as 30d. Default: what the archive has stored, or 7d.
  retain: ""
  # When to rehearse a restore, such as "0 5 * * *". The alerts expect one a day. Default: never.
  rehearsal: ""
  s3: ""
  s3Secret: ""
  keySecret: ""
  user: admin
  storage: {size: 80Gi, class: ""}
  # With room for a restore in this pod. A rehearsal gets the same.
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# For web identity, in the pods that use S3. With annotations, such as eks.amazonaws.com/role-arn,
# the chart creates the account, by default as NAME-s3. A name alone means an existing account.
serviceAccount:
  name: ""
  annotations: {}

# Fills a new cluster once, at its installation, from `s3`, or from `path` on the volume `claim`.
restore:
  s3: ""
  s3Secret: ""
  claim: ""
  # archive, or backups/latest.
  path: archive
  keySecret: ""
  # A time in an archive. Default: its end.
  at: ""
  # The span's number, if the cluster's clock went back and the restore asks for one.
  span: ""
  # If that time cannot be restored, the nearest earlier one is. Leaderless keyspaces need this.
  allowEarlier: false
  # Keeps the last writes of shards that the archive has further than others.
  allowUnevenEnd: false
  # Accepts a state from during an import, which may lack keys of that import's source.
  allowUnfinishedImport: false
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# Objects for the Prometheus Operator.
metrics:
  # A PodMonitor, which logs in as one of `users` with +info.
  enabled: false
  user: prometheus
  # With it, a PrometheusRule.
  alerts: true
  # The labels by which your Prometheus selects both.
  labels: {}
