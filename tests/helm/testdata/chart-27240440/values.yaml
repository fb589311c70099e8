# The number of members. It cannot be changed after the installation.
replicas: 3

# Build it with: docker build --target minimal -f docker/Dockerfile .
image:
  repository: chorad
  tag: "" # the chart's appVersion if empty
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

clusterDomain: cluster.local

storage:
  size: 10Gi # at least four times the quota, plus 1 GiB for the WAL
  className: "" # the default class if empty

quota: 2147483648 # bytes
compactionRetention: 1h # "0" disables automatic compaction

resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# Secrets with tls.crt, tls.key and ca.crt, as cert-manager writes them. With a Secret,
# that port uses TLS and requires a certificate that ca.crt has signed.
tls:
  clientSecret: ""
  peerSecret: ""

backup:
  url: "" # s3://bucket/prefix; backups are off if empty
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. It can also hold
  # AWS_REGION and AWS_ENDPOINT_URL.
  credentialsSecret: ""
  encryptTo: "" # an age public key

# With a revision, the chart stops the members and restores the backup into new volumes.
restore:
  toRevision: 0
  identitySecret: "" # a Secret whose `identity` is the age private key

console:
  enabled: false # on port 8080 of each pod

antiAffinity:
  required: true # false allows members to share a node
  topologyKey: kubernetes.io/hostname

nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Other flags of the server, such as --auto-defrag.
extraArgs: []
