# The number of members: 1, 3, 5 or 7. An upgrade adds or removes them one at a time.
replicas: 3

# Refuses an upgrade that would stop a ready member while a lower one is down.
upgradeCheck: true
# Set this under Argo CD, where the chart cannot read the pods: a PreSync Job then makes
# the check. Every sync waits for it, so it must be able to start, and must get no
# sidecar that outlives it. Helm and Flux need no Job. See docs/reference/chart.md.
upgradeCheckJob: false

# The objects are named after the release. In a subchart or with nameOverride, their
# name is RELEASE-CHART. An installed release cannot be renamed.
nameOverride: ""
fullnameOverride: ""
commonLabels: {} # of all objects and pods

# Build it with: docker build --target minimal -f docker/Dockerfile .
image:
  repository: chorad
  tag: "" # the chart's appVersion if empty
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

clusterDomain: cluster.local # part of the stored peer URLs

# An upgrade cannot change these. See "Enlarge the volumes" in docs/kubernetes.md.
storage:
  size: 10Gi # at least four times the quota, plus 1 GiB for the WAL
  className: "" # the default class if empty

quota: 2147483648 # bytes, or a size such as 8GiB or 500MB
compactionRetention: 1h # "0" disables automatic compaction

# Records who has changed each key, for `chorad history`. It is on the member's volume.
auditLog:
  enabled: true
  size: 128MiB # of each member; bytes, or a size of at least 1MB

resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# Secrets with tls.crt, tls.key and ca.crt, as cert-manager writes them. With a Secret,
# that port uses TLS and requires a certificate that ca.crt has signed.
tls:
  clientSecret: ""
  peerSecret: "" # cannot be added or removed after the installation
  requireClientCertificate: true # false: clients need only ca.crt
  # With an issuerRef such as {name: ca, kind: Issuer}, cert-manager creates the Secret.
  clientIssuer: {}
  peerIssuer: {}

auth:
  # A Secret whose `password` becomes that of the user root. Enables authentication.
  rootPasswordSecret: ""

service: # for clients
  type: ClusterIP
  annotations: {}
  labels: {}
  extraSpec: {} # other fields, such as loadBalancerSourceRanges

# Only members reach the peer port.
networkPolicy:
  enabled: true
  clientsFrom: [] # sources for the client port and the console; all if empty
  metricsFrom: [] # sources for the metrics port; all if empty
  extraIngress: [] # more rules

# These need the Prometheus operator, which selects them by their labels.
metrics:
  serviceMonitor: false
  prometheusRule: false
  labels: {}

backup:
  url: "" # s3://bucket/prefix; backups are off if empty
  region: "" # AWS_REGION or us-east-1 if empty
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. It can also hold
  # AWS_REGION and AWS_ENDPOINT_URL. With a role, no Secret is needed.
  credentialsSecret: ""
  instanceRole: false # use the node's EC2 role if there are no other credentials
  encryptTo: "" # an age public key
  # No empty cluster is created over a backup, unless this is its newest timeline's ID.
  startEmptyAfter: ""
  verifySchedule: "" # such as "17 3 * * *": a CronJob runs `chorad backup verify`

# The account of the members and the backup Jobs, for IRSA or EKS Pod Identity.
serviceAccount:
  create: false
  name: "" # if empty: the objects' name with `create`, otherwise the namespace's default
  annotations: {} # of the created account

# With one of the four targets, the chart stops the members and restores into new volumes.
restore:
  toRevision: 0
  toTime: "" # such as 2026-01-31T12:00:00Z
  latest: false
  snapshotClaim: "" # a PersistentVolumeClaim that holds a snapshot of etcd or chorad
  snapshotPath: snapshot.db # in that claim
  checkOnly: false # true: the members keep running, and a failed trial fails the upgrade
  history: "" # an ID from `chorad backup list`, if the location has several timelines
  identitySecret: "" # a Secret whose `identity` is the age private key; also for verifySchedule

console:
  enabled: false # on port 8080 of each pod

antiAffinity:
  required: true # false allows members to share a node
  topologyKey: kubernetes.io/hostname

nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {} # of the members and the upgrade check's Job
podLabels: {}
topologySpreadConstraints: [] # the members are the default labelSelector

# "auto" leaves an ID to the platform, as OpenShift requires.
runAsUser: 2379
runAsGroup: 2379
fsGroup: 2379

# For the members and the backup Jobs.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Other flags of the server, such as --auto-defrag.
extraArgs: []
