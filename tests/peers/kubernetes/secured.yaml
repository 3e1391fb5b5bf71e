# The values of the secured cluster in tests/tests/system/cluster/kubernetes.rs.
image: {repository: sapwood.test/sapwood, tag: test}
resources: {requests: {cpu: 10m}}
config: {replica.lag.time.max.ms: 5000}
security:
  enabled: true
  tls: {secretName: certificate, subject: CN=brokers}
external: {type: NodePort, domain: outside.test}
topics:
  - {name: orders, partitions: 8, replicas: 3, config: {retention.ms: 86400000}}
users:
  - {name: ada, passwordSecret: {name: ada}}
acls:
  - {principal: "User:ada", operations: [read, write, describe], resource: topic, name: orders}
quotas:
  - {user: ada, limits: {producer_byte_rate: 10485760}}
apply: {schedule: "0 0 1 1 *"}
