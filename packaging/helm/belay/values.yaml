# Required: the image built from Belay's Dockerfile, such as registry.example.com/belay:0.9.0.
image: ""
imagePullPolicy: IfNotPresent
# Names of Secrets. They must exist in the release's namespace and in each watched one.
imagePullSecrets: []
clusterDomain: cluster.local
# The group that owns the volumes of all pods. auto: 2000, except on OpenShift. none: the cluster assigns one.
fsGroup: auto

# Namespaces whose resources the operator manages. Empty: the release's namespace. ["*"]: all.
watchNamespaces: []
# Namespaces that get the project ConfigMap and the API key, besides the release's.
# The key can change every database of this release.
projectNamespaces: []

# Secrets in the release's namespace to use instead of those that the operator generates.
existingSecrets:
  masterKey: "" # key: belay-master-key (64 hexadecimal digits)
  credentials: "" # keys: publicKey, privateKey. It is not copied to projectNamespaces.
  tls: "" # keys: tls.crt, tls.key, for RELEASE.NAMESPACE.svc.CLUSTER_DOMAIN and RELEASE-webhook.NAMESPACE.svc
# The PEM certificate of the CA that signed existingSecrets.tls. Empty: ca.crt of that Secret.
caCertificate: ""

# Destinations of alerts and heartbeats, by name. `secret` is a Secret in the release's namespace with the URL or, for
# PagerDuty, with the integration key. docs/tasks/kubernetes-gitops.md lists the fields.
#   oncall:
#     secret: oncall-webhook
#     key: url # optional
#     format: slack # optional: generic, slack, email, pagerduty or heartbeat
#     namespaces: [shop] # optional: report only their databases
#     groupAlerts: true # optional: one message for each incident
#     remindEvery: 1h # optional
#     thresholds: {replicationLag: 2m} # optional
#   dbas: {secret: smtp, format: email, from: belay@example.com, to: [dba@example.com]}
#   pager: {secret: pagerduty, format: pagerduty}
#   alive: {secret: heartbeat, format: heartbeat, interval: 1m}
notifications: {}

# These two need the CRDs of the Prometheus Operator. `labels` are those by which your Prometheus selects the objects.
serviceMonitor:
  enabled: false
  labels: {}
  # Empty: the interval of your Prometheus.
  interval: ""
prometheusRule:
  enabled: false
  labels: {}

# Limits who can connect to the control plane and the operator. Belay's own pods can, and the webhooks stay open to the API server.
networkPolicy:
  enabled: false
  # Further clients of the API and the metrics, such as Prometheus or an ingress controller, as in a NetworkPolicy's `from`.
  #   - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  from: []

server:
  # A Secret whose key `url` holds a postgres:// URL. Without it, the store is SQLite on a volume.
  postgresqlSecret: ""
  # More than one needs PostgreSQL.
  replicas: 1
  # Keeps the pod and its volume, but does not run the control plane, so that `belay state restore` can.
  restoreMode: false
  # Stores 35 days of metrics. The warning that a volume will fill needs it.
  metricHistory: true
  # The URL, or the path in the pod, of a catalog of advisories. Empty: the one that Belay ships.
  catalog: ""
  # An incident closes after this time without a recurrence. Empty: 5m.
  incidentQuietPeriod: ""
  # It can be raised if the StorageClass allows expansion.
  storage: 5Gi
  storageClass: ""
  # The memory limit is enough for 5,000 databases. A larger request raises its limit, and `limits: {cpu: null}` removes one.
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {cpu: "2", memory: 2Gi}}
  extraArgs: []
  env: []
  volumes: []
  volumeMounts: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Empty: spread over nodes where possible.
  topologySpreadConstraints: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  # Merged into the pod's securityContext, for example to set runAsUser.
  podSecurityContext: {}

operator:
  # One is the leader. All serve the webhooks, so a drain can evict one and continue.
  replicas: 2
  # Whether the operator gets ClusterRoles to read ClusterMongoDBRoles and Nodes, and to remove its finalizers from a watched
  # namespace that is being deleted.
  clusterRoles: true
  # Reads API keys, passwords, certificates and storage keys from HashiCorp Vault instead of Secrets.
  vaultSecretBackend:
    enabled: false
    # Empty: port 8200 of the Service vault in the namespace vault, with https if tlsSecretRef is set.
    address: ""
    # A Secret in the release's namespace whose ca.crt verifies Vault's certificate.
    tlsSecretRef: ""
    # The Kubernetes auth method, and the operator's role in it.
    authMount: kubernetes
    role: mongodbenterprise
    # A KV version 2 store. Secrets are at KV_MOUNT/BASE_PATH/NAMESPACE/NAME.
    kvMount: secret
    operatorBasePath: mongodbenterprise/operator
    databaseBasePath: mongodbenterprise/database
    # false leaves users' passwords out of their connection Secrets.
    copyPasswords: true
  # For a MongoDB without the annotation mongodb.com/v1.architecture. static: pods run only the image's binaries.
  mdbDefaultArchitecture: non-static
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {cpu: "1", memory: 1Gi}}
  extraArgs: []
  env: []
  volumes: []
  volumeMounts: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Empty: spread over nodes where possible.
  topologySpreadConstraints: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  # Merged into the pod's securityContext, for example to set runAsUser.
  podSecurityContext: {}

database:
  # Pins the image of database pods. Empty: they follow `image`, one member at a time, unless that would interrupt a database.
  image: ""
  # Merged into every database pod. The container's name is mongodb-enterprise-database.
  podTemplate: {}

webhook:
  # Without the webhooks, evictions are not checked, and an invalid resource is reported only in its status.
  enabled: true
  # The API server must reach the operator's pods on this port. A private GKE cluster admits only 10250, unless you add a firewall rule.
  port: 9443
  # While no operator answers, Fail refuses to evict StatefulSet pods in the watched namespaces. Ignore allows it.
  evictionFailurePolicy: Fail
  # Authenticates the API server to the eviction webhook: 32 to 64 lower-case letters and digits.
  # Empty: derived from the TLS key.
  evictionToken: ""
