# The image that you have built and pushed, with its tag. Required.
image: ""
imagePullSecrets: []

# A change restarts the pods in turn. Before you lower this number, run `holdfast decommission` for the nodes of the last pods.
replicas: 3

# A Secret with environment variables. It must have HOLDFAST_TOKEN, and may have HOLDFAST_ENCRYPTION_KEY and credentials for backups.
secret: holdfast
# A Secret with tls.crt, tls.key and ca.crt. Commands inside the pods need a certificate that is also valid for 127.0.0.1.
tlsSecret: holdfast-tls
# Lets clients connect without TLS and without a login.
insecure: false

# The client protocols. `null` turns one off. `hdfs: 8020` has no TLS, so it also needs `hdfs.tls = "off"` in the settings.
ports:
  cql: 9042
  zookeeper: 2181
  etcd: 2379
  kafka: 9092
  postgresql: 5432
  spanner: 9010
  s3: 9000
  gcs: 4443
  webhdfs: 9870

# The settings file. A node stays within the limit of its container, of which the budget may be a quarter.
settings: |
  memory.budget_bytes = 2147483648
  logging.format = "json"

resources:
  requests: {cpu: 2, memory: 8Gi}
  limits: {memory: 8Gi}

storage:
  size: 100Gi
  className: null

# No two pods get the same value of this label of Kubernetes' nodes. `null` allows that, for a trial on one machine.
failureDomain: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
podAnnotations: {}

# With `OnDelete`, you replace one pod at a time, by the commands that Helm prints after an upgrade. `RollingUpdate` replaces pods by
# itself, but it also stops one while another is down, unless Kubernetes has the feature gate `MaxUnavailableStatefulSet` on.
updateStrategy: OnDelete
