# image.repository and brokers.bootstrapServers are required. See README.md.
# The chart creates no Secret. Those that it names must exist in the release's namespace.
# A section without entries, such as `tls:`, has the defaults below. Only in `resources` does it remove them.

image:
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  # Always, IfNotPresent or Never. By default, Kubernetes chooses by the tag.
  pullPolicy: ""
  # The names of Secrets with registry credentials.
  pullSecrets: []

# 0 stops all instances, as a change of tls.secretName or brokers.firstNodeId requires.
replicas: 3

brokers:
  # A list of host:port.
  bootstrapServers: []
  # Broker N has the port ports.bootstrap + 1 + N - firstNodeId. The Service opens the ports of 32 ids
  # from firstNodeId on. List any other id here, before its broker joins the cluster.
  nodeIds: []
  # Raise this for ids such as 1001. To change it, stop all instances first.
  firstNodeId: 0
  # TLS from Headgate to the brokers. It needs tls.secretName too, unless a service mesh encrypts the
  # clients' connections and `settings` has gateway.allow.plaintext.clients: true.
  tls:
    enabled: false
    # A PEM, JKS or PKCS12 trust store. Without one, Headgate trusts the public authorities.
    caSecret: { name: "", key: ca.crt }
    # A Secret with tls.crt and tls.key, if the brokers demand a client certificate.
    clientSecretName: ""

# TLS from clients to Headgate, and between its pods.
tls:
  # A Secret with tls.crt and tls.key turns TLS on. The certificate must list NAME.NAMESPACE.svc.
  # To turn TLS on or off, stop all instances first.
  secretName: ""
  # none, requested or required. The last two need clientCaSecret.
  clientAuth: none
  clientCaSecret: { name: "", key: ca.crt }

# Headgate's own login. It also turns SASL on for clients, whose logins the brokers verify.
sasl:
  # PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. OAUTHBEARER takes its upstream.sasl.oauthbearer.* settings
  # from `settings` and `secretSettings`. A token file, as for AWS IAM, needs only its file: URL.
  mechanism: ""
  username: ""
  passwordSecret: { name: "", key: password }

# The random secret with which the pods authenticate each other.
peerSecret: { name: headgate, key: peer-secret }

admin:
  # With this token, the Service NAME-admin leads to the admin API and the console. It serves HTTP
  # unless `secretSettings` gives it a certificate; see README.md.
  # Without this value, the admin port stays on each pod's loopback address. If clients authenticate,
  # with SASL or tls.clientAuth: required, its token is then the key admin-token of peerSecret's Secret.
  tokenSecret: { name: "", key: admin-token }
  # A second token, which only reads. Prometheus needs it if clients authenticate, or if the admin port has a certificate.
  readTokenSecret: { name: "", key: read-token }

ports:
  peer: 9091
  bootstrap: 9092
  admin: 10093
  metrics: 10094

# The Service of the client ports.
service:
  # ClusterIP, or LoadBalancer for clients outside the cluster, which needs advertised.host in `settings`.
  type: ClusterIP
  # The networks that may use the load balancer, such as 10.0.0.0/8. Include those of clients inside the
  # cluster. A load balancer needs this list unless clients authenticate. It does not cover the node ports.
  loadBalancerSourceRanges: []
  # On most clouds, a load balancer is public unless an annotation makes it internal.
  # By default, the AWS Load Balancer Controller checks each port itself, so its readiness gates
  # would never pass. These annotations make it check the metrics port. They have not been run.
  #   service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
  #   service.beta.kubernetes.io/aws-load-balancer-healthcheck-protocol: http
  #   service.beta.kubernetes.io/aws-load-balancer-healthcheck-port: "10094"
  #   service.beta.kubernetes.io/aws-load-balancer-healthcheck-path: /health/ready
  annotations: {}

serviceAccount:
  # Headgate does not use the Kubernetes API, so the pods get no token.
  create: false
  # Defaults to NAME if the chart creates the account, and otherwise to the namespace's default one.
  name: ""
  annotations: {}

monitoring:
  # Adds the prometheus.io annotations to the pods. They carry no token, so this is refused if clients authenticate.
  scrapeAnnotations: false
  # Needs the Prometheus Operator. The labels are those by which your Prometheus selects monitors.
  # If the admin port has a certificate, it scrapes that port with TLS; see README.md.
  # In that case, or if clients authenticate, it needs admin.readTokenSecret, and sends that token.
  podMonitor:
    enabled: false
    labels: {}

# Other settings of docs/reference/settings.md, such as `log.level: debug`. A list is joined with commas.
# An empty value is passed to the server as `--set NAME=`, so commands under `kubectl exec` do not see it.
settings: {}

# Settings that are secrets or files (*.location), each from the key of a Secret:
#   admin.previous.token: { name: headgate, key: previous-token }
secretSettings: {}

# For a trial, requests of 100m and 512Mi are enough.
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }

# Labels for every object and pod, and for the pods alone.
commonLabels: {}
podLabels: {}
podAnnotations: {}

# By default, Kubernetes spreads the pods over hosts and zones.
nodeSelector: {}
tolerations: []
affinity: {}
# Applications that use the gateway stop without it, so give it a higher priority than theirs.
priorityClassName: ""

podSecurityContext: {}
# These fields replace the chart's, which meet the "restricted" standard.
securityContext: {}

# Entries for the container's env and volumeMounts, and for the pod's volumes, as for NODE_OPTIONS or a
# folder with a custom assignor.
extraEnv: []
extraVolumeMounts: []
extraVolumes: []
# Containers beside Headgate's, such as one that renews a token. securityContext does not apply to them.
extraContainers: []

# NAME, the name of the objects and the pods' label `app`. It defaults to the release's name, followed by
# "-headgate" unless it contains that word.
fullnameOverride: ""
