# docs/guides/kubernetes.md in Milena's repository explains these values and how to operate the cluster.

# Replaces the name of the objects, which is otherwise the release's name with -milena.
fullnameOverride: ""
clusterDomain: cluster.local

# For every object and every pod.
commonLabels: {}

# The brokers' ServiceAccount. An annotation can give it a cloud role, for the bucket.
serviceAccount:
  annotations: {}

# No image is published: build the repository's Dockerfile, and push it to a registry that the cluster can reach.
image:
  repository: milena
  tag: latest
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The number of brokers, which cannot be 2. The first three are the voters, which keep the metadata. An upgrade that
# lowers the number first moves the replicas off the brokers that leave.
replicas: 3

# The cores that each pod uses, with one broker on each. Give the pod that many CPUs, and 512Mi or more for each.
cores: 1

# Broker properties, such as log.retention.hours: 24. A change restarts the brokers one by one.
config: {}

# Topics, queues, users and ACLs, as in docs/guides/declare.md: the file's fields, or its text with --set-file.
# A change restarts the brokers one by one. Secrets come from extraEnv or extraVolumes.
declare:

resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

# Kubernetes does not let an upgrade change these two.
storage:
  size: 20Gi
  className: ""

rack:
  # node: an init container reads the label of the pod's node, which takes a ClusterRole.
  # pod: the pod's own label, which Kubernetes copies from the node if PodTopologyLabelsAdmission is on.
  # none: the brokers have no racks.
  source: node
  label: topology.kubernetes.io/zone

# Brokers are spread over zones and machines. If that is required, a pod waits for room in its zone.
spread:
  required: false

# How long a broker that is told to stop waits for other brokers' replicas that are out of sync.
stopWaitSeconds: 300

scaleDown:
  # Bytes per second for each broker. It must exceed the write rate of the partitions that move.
  throttle: 50MiB
  # Refuses a `kubectl scale` that would skip the drain. It needs Kubernetes 1.30, and the right to create a
  # ValidatingAdmissionPolicy. With auto, a new release has it if Kubernetes does, and an upgrade changes nothing.
  guard: auto

# The REST API and the web console.
console:
  enabled: true

# The schema registry. It needs a login unless sasl.enabled is false.
registry:
  enabled: false

# The bucket for backups and tiered storage.
bucket:
  # https://HOST/BUCKET/PREFIX
  url: ""
  # A Secret with the keys access-key and secret-key. Without one, the brokers use the pod's credentials.
  existingSecret: ""

# Saves the whole cluster in the bucket.
backup:
  enabled: false

# Restores the cluster from the bucket onto empty volumes. A cluster that was never restored refuses to start with it.
restore:
  enabled: false
  # The id of a restore point, or a time such as 2026-01-31T09:00:00Z. By default the newest point.
  point: ""

recovery:
  # For a cluster in which most voters have lost their volumes. Each pod sets its copy of the voters' state aside, once
  # for each id, so that `milena metadata recover` can follow. See the guide before you set it.
  id: ""

credentials:
  # A Secret with the keys admin-password and master-key. By default the chart generates one.
  existingSecret: ""

# Brokers always use TLS among themselves, and accept only certificates for their own host names.
internalTls:
  # A Secret with the keys ca.crt, tls.crt and tls.key. By default the chart generates one. Whoever can get a
  # certificate for those names from its CA controls the cluster.
  existingSecret: ""
  # True if that CA signs nothing else. No names are checked then.
  dedicatedCa: false

# TLS for clients, the console and the registry. The certificate comes from one of the two sources, or else from a
# generated CA.
tls:
  # auto is true, except that it refuses to upgrade a release that has TLS off, whose clients would be locked out.
  enabled: auto
  # A Secret with the keys tls.crt and tls.key.
  existingSecret: ""
  certManager:
    # For example { name: company-ca, kind: ClusterIssuer }.
    issuerRef: {}
  # Further DNS names for the certificate.
  extraHosts: []

# Logins and ACLs for clients. The user admin may do everything.
sasl:
  # auto is true, except that it refuses to upgrade a release that has logins off.
  enabled: auto
  mechanisms: [SCRAM-SHA-512, SCRAM-SHA-256]
  # Further principals that ACLs do not restrict, such as User:operator.
  superUsers: []

# Access from outside Kubernetes: one Service for each broker, and one for bootstrapping.
outside:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  port: 9094
  # With a domain, the brokers advertise NAME-0.DOMAIN and so on, and the bootstrap address is NAME.DOMAIN.
  # Without one, they advertise the address of their load balancer or node.
  domain: ""
  annotations: {}
  loadBalancerSourceRanges: []
  # Allows outside access without TLS or without logins.
  allowInsecure: false

monitoring:
  serviceMonitor:
    enabled: false
    interval: 30s
  # For the ServiceMonitor and the PrometheusRule, if Prometheus selects them by label.
  labels: {}
  # --set-file monitoring.rules=deploy/monitoring/alerts.yaml creates a PrometheusRule.
  rules: ""
  # --set-file monitoring.dashboard=deploy/monitoring/dashboard.json creates a ConfigMap for Grafana's sidecar.
  dashboard: ""

# For the pods of the chart's Jobs, for example to keep a sidecar out of them.
jobs:
  podAnnotations: {}
  podLabels: {}

# Leaves the three ids out of podSecurityContext, as OpenShift requires. Helm ignores nulls in a parent chart's values.
platformAssignsIds: false

# For all pods.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
nodeSelector: {}
tolerations: []
priorityClassName: ""

# For the brokers' pods. A property can refer to a variable as ${env:NAME}, and to a file as ${dir:FOLDER:FILE}.
podAnnotations: {}
podLabels: {}
affinity: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
