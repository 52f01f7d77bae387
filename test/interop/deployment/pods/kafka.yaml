# One broker under both names that the manual uses, with TLS on port 9093, and the applications' traffic.
apiVersion: v1
kind: ConfigMap
metadata: { name: broker }
data:
  server.properties: |
    process.roles=broker,controller
    node.id=1
    log.dirs=/tmp/data
    listeners=PLAINTEXT://:9092,SSL://:9093,CONTROLLER://127.0.0.1:9094
    advertised.listeners=PLAINTEXT://broker1:9092,SSL://broker1:9093
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT
    controller.listener.names=CONTROLLER
    controller.quorum.voters=1@127.0.0.1:9094
    ssl.keystore.type=PEM
    ssl.keystore.location=/etc/tls/broker.pem
    offsets.topic.replication.factor=1
    offsets.topic.num.partitions=4
    transaction.state.log.replication.factor=1
    transaction.state.log.min.isr=1
    transaction.state.log.num.partitions=4
    BROKER_SETTINGS
---
apiVersion: v1
kind: Pod
metadata:
  name: broker
  labels: { app: broker }
spec:
  securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: RuntimeDefault } }
  containers:
    - name: broker
      image: registry.example.com/orders:1.0.0
      command:
        - sh
        - -c
        - |
          java kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAAQ -c /etc/kafka/server.properties &&
            exec java -Xmx1g kafka.Kafka /etc/kafka/server.properties
      resources: { requests: { cpu: 400m } }
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
      volumeMounts: [{ name: config, mountPath: /etc/kafka }, { name: tls, mountPath: /etc/tls }]
  volumes:
    [{ name: config, configMap: { name: broker } }, { name: tls, secret: { secretName: broker } }]
---
apiVersion: v1
kind: Service
metadata: { name: broker1 }
spec:
  selector: { app: broker }
  ports: [{ name: plaintext, port: 9092 }, { name: tls, port: 9093 }]
---
apiVersion: v1
kind: Service
metadata: { name: broker2 }
spec:
  selector: { app: broker }
  ports: [{ name: plaintext, port: 9092 }, { name: tls, port: 9093 }]
---
apiVersion: v1
kind: Pod
metadata: { name: traffic }
spec:
  securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: RuntimeDefault } }
  containers:
    - name: traffic
      image: registry.example.com/orders:1.0.0
      command: [java, PodTraffic, APPLICATIONS]
      resources: { requests: { cpu: 100m } }
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
