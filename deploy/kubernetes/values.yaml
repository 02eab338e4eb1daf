# The cluster id, which must never change. `barnabas format --random-cluster-id` generates one.
clusterId: ""

# The image that deploy/container builds.
image:
  repository: barnabas
  tag: latest
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Settings for all nodes, using Kafka's names. Quote large numbers: "10000000000".
# The chart sets the replication factors to 3, or to the number of brokers if there are fewer.
settings: {}

# Nodes prefer hosts that have a zone. With true, they run on no others, where a broker would have no rack.
requireZones: false

controllers:
  # 1, 3 or 5. It cannot be changed later.
  replicas: 3
  # Whether a controller formats a new disk, and then rejoins the others. With only one controller, set this to false
  # after the first start, because a new disk would begin an empty cluster (docs/operate/helm.md).
  formatNewDisks: true
  settings: {}
  storage:
    # You can raise this later if the storage class allows it. You cannot lower it.
    size: 10Gi
    # null selects the default storage class.
    className: null
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
  # May controllers share a host? `required`: never. `preferred`: only if no other is free, as on a laptop.
  antiAffinity: required
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

brokers:
  # You can add more later. Before you lower this, empty the highest-numbered broker with `barnabas broker drain`.
  replicas: 3
  settings: {}
  # Secrets whose keys become environment variables, such as AWS_ACCESS_KEY_ID for tiered storage.
  envFromSecrets: []
  # An existing service account, for a cloud that gives pods access to a bucket. "" is the namespace's default,
  # or the chart's own if brokers read their zone from the Node.
  serviceAccountName: ""
  # Where a broker finds the zone that becomes its rack. `pod`: in its own labels, since Kubernetes 1.35. `node`: in its
  # Node, which needs a ClusterRole. `auto`: the first of these that works. `none`: the chart sets no rack.
  zoneFrom: auto
  storage:
    size: 100Gi
    className: null
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    # The limit includes the page cache, which holds recently read and written data.
    limits: {memory: 4Gi}
  antiAffinity: required
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

# A listener for clients outside the Kubernetes cluster. Each broker gets its own Service.
outside:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The address of each broker for these clients. $(INDEX) stands for the broker's number.
  host: broker-$(INDEX).kafka.example.com
  # With NodePort, each broker needs its own port: "3109$(INDEX)".
  port: "9094"
  # For the Services, for example external-dns.alpha.kubernetes.io/hostname: broker-$(INDEX).kafka.example.com
  annotations: {}

# The Secret that says who may log in to the services below (docs/operate/services.md). Its key `users` has lines such
# as `anna: secret`. The services log in as `services`. Each key becomes a file in /etc/kafka/secrets.
usersSecret: ""

# The chart connects the enabled services to each other. All five take the values that `connect` shows.
connect:
  enabled: false
  replicas: 1
  settings: {}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 2Gi}
  # How many pods may stop before their successors are ready. With 0, a roll needs room for a spare pod.
  maxUnavailable: 0
  # Another image, with its tag, such as one with a connector's driver. "" is the nodes' image.
  image: ""
  envFromSecrets: []
  serviceAccountName: ""
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

registry:
  enabled: false
  replicas: 1
  settings: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}

sql:
  enabled: false
  replicas: 1
  settings: {}
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 2Gi}

console:
  enabled: false
  # At most 1, because the console keeps its logins in memory.
  replicas: 1
  settings: {}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

bridge:
  enabled: false
  replicas: 1
  settings: {}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local
