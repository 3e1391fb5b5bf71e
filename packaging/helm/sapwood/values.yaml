# docs/operating/kubernetes.md explains these values, and values.schema.json checks them.

# A parent chart can name this value in the `condition` of its dependency.
enabled: true
# The values of a parent chart. This chart reads imageRegistry, imagePullSecrets, and storageClass or defaultStorageClass.
global: {}

# The number of brokers. Change it with `helm upgrade`, which moves the partitions, and not with `kubectl scale`.
replicas: 3
# The number of brokers, from the first, that are also controllers: 1, 3 or 5. It cannot change after the installation.
controllers: 3

image:
  # This value, or global.imageRegistry, replaces the registry in `repository`.
  registry: ""
  repository: localhost/sapwood
  # The default is the chart's appVersion.
  tag: ""
  # A digest, such as sha256:…, takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
# More pull secrets, under the name that most charts use.
imagePullSecrets: []

# The name of the objects. The default is the release's name, followed by "-sapwood" unless it contains that word.
fullnameOverride: ""
# This value replaces "sapwood" in that default, and in the label app.kubernetes.io/name. It cannot change after the installation.
nameOverride: ""
# Labels for all objects and pods, and annotations for all objects.
commonLabels: {}
commonAnnotations: {}
clusterDomain: cluster.local

# Keys of server.properties, such as `log.retention.hours: 72` or `--set config.log.retention.hours=72`.
# A change restarts the brokers one at a time.
config: {}

storage:
  # Each broker has one volume. Kubernetes does not allow these two values to change.
  size: 20Gi
  # The default is the cluster's default storage class.
  className: ""

# The object store for backups and tiered storage. A change restarts the brokers one at a time.
objectStore:
  # remote.store.url, such as s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. Each cluster needs its own prefix.
  url: ""
  # The address of a server other than the cloud's, and the region of an S3 bucket.
  endpoint: ""
  region: ""
  # A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. A web identity needs none.
  credentialsSecret: ""

serviceAccount:
  # Annotations of the brokers' account, which give it a web identity, such as eks.amazonaws.com/role-arn.
  annotations: {}

# Fills the empty volumes of a new release from a backup in objectStore.url. Remove it once the cluster runs.
restore:
  # The key of the backup, as `sapwood server restore --dry-run` prints it.
  backup: ""
  # The id of the new cluster. The default is derived from the key, and from the release's name and namespace.
  clusterId: ""
  # Restore the backup even if some of its objects are missing, and give up their records.
  acceptLoss: false

# Memory beyond the broker's own use becomes page cache, which makes reads fast. The budget for clients
# (client.memory.max.bytes) is a quarter of the limit, or else of the request.
resources:
  requests: {cpu: 250m, memory: 512Mi}

# The label of the node that becomes broker.rack. Consumers that set client.rack then read from a replica in their own
# rack. If it is empty, the brokers have no racks.
rackLabel: topology.kubernetes.io/zone
# `required` never puts two brokers on one node, and `preferred` does so if there are too few nodes.
antiAffinity: preferred
# The same choice for spreading the brokers evenly over the values of rackLabel.
zoneSpread: preferred
nodeAffinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# Environment variables, volumes and mounts for the broker's container, and for the one that restores its volume.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# The time for handing over partitions and syncing the logs. It must be well above the sum of
# group.share.handover.timeout.ms (5 minutes) and shutdown.timeout.ms (30 seconds).
terminationGracePeriodSeconds: 600
# The time for the recovery of the logs after a crash. A broker that needs longer is restarted.
startupSeconds: 3600
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# A webhook that refuses evictions and rolling updates while `sapwood cluster health --can-stop` fails. A cluster with one
# controller has none, because its first broker could never be stopped.
guard:
  enabled: true
  replicas: 2
  # With `Fail`, no broker is evicted or updated while all guards are down. With `Ignore`, only the PodDisruptionBudget applies then.
  failurePolicy: Fail

hooks:
  # Drain the brokers that an upgrade removes, and refuse upgrades that cannot work.
  preUpgrade: true
  # Move partitions to the brokers that an upgrade adds.
  balance: true

# The resources of the guards and the jobs.
toolResources:
  requests: {cpu: 10m, memory: 32Mi}

security:
  # TLS on all ports, SCRAM for clients, and access control lists. It cannot change after the installation.
  enabled: false
  # A Secret whose key `password` is the password of the user `admin`. The default is a generated one.
  adminSecret: ""
  # A Secret whose key `secret` is password.encoder.secret, which encrypts the passwords of links. The default is a generated one.
  # It is used even without `enabled`. Backups do not have it, so keep a copy outside of Kubernetes.
  encoderSecret: ""
  # More principals that may do everything, such as User:ada.
  superUsers: []
  tls:
    # A Secret with tls.crt, tls.key and ca.crt. Without it and without issuerRef, the chart creates its own authority.
    secretName: ""
    # The subject of the certificate in that Secret, in the format of RFC 2253. The default is CN=NAME.NAMESPACE.
    subject: ""
    # An issuer of cert-manager, such as {name: ours, kind: Issuer}. The chart then creates a Certificate.
    issuerRef: {}

# The built-in schema registry, on port 8081 of the Service. With security.enabled, it uses HTTPS and the cluster's users.
# networkPolicy.clientsFrom applies to it.
schemaRegistry:
  enabled: false

# A NetworkPolicy for the brokers. It reserves the ports between the nodes for the pods of this release.
networkPolicy:
  enabled: true
  # The peers that may reach the client port, and the port of metrics and the console, such as
  # [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}].
  # The default is everyone with security.enabled, and otherwise the pods of the release's namespace.
  clientsFrom: []
  httpFrom: []

# Access from outside Kubernetes, with one address for each broker.
external:
  # none, LoadBalancer, NodePort or TLSRoute
  type: none
  # With a domain, broker N advertises NAME-N.DOMAIN, and NAME.DOMAIN is the bootstrap host. Without one, it advertises the address
  # of its load balancer or node. security.enabled needs a domain, because the certificate must name the hosts.
  domain: ""
  # The port of the load balancers, or of the Gateway's listener.
  port: 9094
  # Annotations of the Services.
  annotations: {}
  loadBalancerSourceRanges: []
  # For NodePort: the bootstrap port. Broker N gets this port + 1 + N. With 0, Kubernetes chooses the ports.
  nodePort: 0
  # For TLSRoute: the Gateways, which need a listener in Passthrough mode.
  parentRefs: []
  # Without security.enabled, anyone who can reach these addresses can do everything. This value confirms that you accept that.
  allowUnauthenticated: false

# These four values are applied by `sapwood cluster apply` after each installation and upgrade.
# - {name: orders, partitions: 12, replicas: 3, config: {retention.ms: 86400000}}
topics: []
# - {name: ada, passwordSecret: {name: ada, key: password}}
users: []
# - {principal: "User:ada", operations: [read, describe], resource: topic, name: orders}
acls: []
# - {user: ada, limits: {producer_byte_rate: 1048576}}
quotas: []
apply:
  # Delete the topics, with their records, and the users, ACLs and quotas that these values do not list. An empty list deletes nothing.
  # With security.enabled, users must not be empty; with monitoring.podMonitor as well, acls must not be empty either.
  prune: false
  # Patterns of topics that are never deleted, such as "connect-.*".
  keepTopics: []
  # With security.enabled, the values are also applied on this schedule, so that changed passwords take effect. Empty disables it.
  schedule: "*/10 * * * *"

monitoring:
  # These two need the Prometheus Operator. Without it, Helm reports "no matches for kind".
  podMonitor: false
  prometheusRule: false
  # The address of the runbooks, to which the alerts link. The default is /runbooks on localhost:9644, for `kubectl port-forward`.
  runbookUrl: ""
  # Labels by which your Prometheus selects them.
  labels: {}
  # A ConfigMap for the sidecar of Grafana's chart.
  dashboard: false
  dashboardLabels: {grafana_dashboard: "1"}
