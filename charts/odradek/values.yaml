# docs/operate/kubernetes.md explains these values.

image:
  # Both are required. No image is published: build the Containerfile, and push it to your registry.
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of pods. Each is a broker, whose id is its ordinal plus one.
replicas: 3
# Whether helm upgrade first checks that the cluster is healthy, and that the brokers that it removes are empty.
# The check needs rights on pods. Unless you set this, it runs only if a pod is not ready, or if a broker that is not in
# drained would be removed.
# upgradeCheck: true
# To lower replicas without that check: the ids of the brokers that odradek rebalance --drain has emptied.
drained: []
# How many of the first pods are also ZooKeeper members. It cannot change after the installation.
members: 3
clusterDomain: cluster.local

# Broker configs, such as log.retention.hours: 72
config: {}
# Further variables for the image, as in a pod's env.
env: []

storage:
  size: 20Gi
  # Empty for the default class.
  className: ""

resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 1Gi

# required: one pod on each Kubernetes node. preferred: pods share a node if they must.
antiAffinity: required
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
podAnnotations: {}
# On OpenShift, ids of 1000 are left out, so that it assigns its own.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# How long an update waits after a pod is ready. Kubernetes ignores it before 1.34.
minReadySeconds: 30
# How long a pod may delay its stop while the quorum or an in-sync minimum depends on it: from 0 to 65535.
stopWaitSeconds: 300
# How long the shutdown itself may take.
terminationGracePeriodSeconds: 120

# A listener and a Service for each pod, for clients outside Kubernetes.
external:
  # None, NodePort or LoadBalancer
  type: None
  # What clients connect to, for each pod in order. With NodePort, the default is the address of the pod's node.
  hosts: []
  # With NodePort: the first pod's port. The others take the following ones.
  firstNodePort: 30094
  annotations: {}
  # Without security, whoever reaches these Services can read and delete everything. Set this to accept that.
  allowOpen: false

# Whether a NetworkPolicy closes ZooKeeper's ports to all but this release's pods. It admits everyone to Kafka's and the metrics.
# Unless you set this, the chart adds the policy if none of yours selects its pods.
# networkPolicy: true
# Who else may use ZooKeeper's client port, as in the "from" of a NetworkPolicy.
zookeeperClients: []
# Further ports to which the policy admits everyone, such as a sidecar's.
openPorts: []

# Name both Secrets to turn on TLS, logins and ACLs.
security:
  # With the keys tls.crt, tls.key and ca.crt
  tlsSecret: ""
  # With the keys admin, broker and encoder
  passwordSecret: ""

monitoring:
  # Serves /metrics on port 9404, without a login.
  enabled: false
  # These two need the Prometheus Operator's resource definitions.
  podMonitor: false
  rules: false
  # A ConfigMap for Grafana's sidecar.
  dashboard: false
  # For these three objects, so that your Prometheus selects them.
  labels: {}

# A CronJob that backs the cluster up to a volume of its own.
backup:
  enabled: false
  schedule: "0 * * * *"
  # The age at which a backup is overdue. Change it with the schedule.
  maxAge: 3h
  # How long to keep records after they are gone from the cluster, such as 30d. Empty keeps them for ever.
  keep: ""
  # Delays transactional producers for up to a second, so that the backup splits no transaction.
  wholeTransactions: true
  # Ends a job that takes longer, or whose pod cannot start. The next one goes on where it stopped.
  deadlineSeconds: 21600
  storage:
    size: 50Gi
    className: ""
  # Set these three for a copy off the site: a path such as vault:kafka, a Secret with the key rclone.conf,
  # and a tag of docker.io/rclone/rclone.
  remote: ""
  rcloneSecret: ""
  rcloneImage: ""
  # Suspends the CronJob, and starts a pod in which you can restore.
  restorePod: false
  env: []
  podAnnotations: {}
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 1Gi
