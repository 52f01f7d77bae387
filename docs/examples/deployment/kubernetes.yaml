---
# Source: headgate/templates/pod-disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "headgate"
  labels:
    app: "headgate"
    app.kubernetes.io/name: headgate
    app.kubernetes.io/instance: "headgate"
spec:
  maxUnavailable: 1
  # No pod is ready while Kafka is unreachable, which must not block the drain of a node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app: "headgate"

---
# Source: headgate/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: "headgate"
  labels:
    app: "headgate"
    app.kubernetes.io/name: headgate
    app.kubernetes.io/instance: "headgate"
spec:
  selector:
    app: "headgate"
  # Clients cannot reach a broker that is missing here. Broker N has the port 9093 + N.
  ports:
    - { name: bootstrap, port: 9092 }
    - { name: broker-0, port: 9093 }
    - { name: broker-1, port: 9094 }
    - { name: broker-2, port: 9095 }
    - { name: broker-3, port: 9096 }
    - { name: broker-4, port: 9097 }
    - { name: broker-5, port: 9098 }
    - { name: broker-6, port: 9099 }
    - { name: broker-7, port: 9100 }
    - { name: broker-8, port: 9101 }
    - { name: broker-9, port: 9102 }
    - { name: broker-10, port: 9103 }
    - { name: broker-11, port: 9104 }
    - { name: broker-12, port: 9105 }
    - { name: broker-13, port: 9106 }
    - { name: broker-14, port: 9107 }
    - { name: broker-15, port: 9108 }
    - { name: broker-16, port: 9109 }
    - { name: broker-17, port: 9110 }
    - { name: broker-18, port: 9111 }
    - { name: broker-19, port: 9112 }
    - { name: broker-20, port: 9113 }
    - { name: broker-21, port: 9114 }
    - { name: broker-22, port: 9115 }
    - { name: broker-23, port: 9116 }
    - { name: broker-24, port: 9117 }
    - { name: broker-25, port: 9118 }
    - { name: broker-26, port: 9119 }
    - { name: broker-27, port: 9120 }
    - { name: broker-28, port: 9121 }
    - { name: broker-29, port: 9122 }
    - { name: broker-30, port: 9123 }
    - { name: broker-31, port: 9124 }

---
# Source: headgate/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "headgate"
  labels:
    app: "headgate"
    app.kubernetes.io/name: headgate
    app.kubernetes.io/instance: "headgate"
spec:
  replicas: 3
  # A new pod receives its shards before the rollout stops the next old one.
  minReadySeconds: 10
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels:
      app: "headgate"
  template:
    metadata:
      labels:
        app: headgate
        app.kubernetes.io/instance: headgate
        app.kubernetes.io/name: headgate
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This covers the preStop delay, stop.timeout.ms and the 5 s until a forced exit.
      terminationGracePeriodSeconds: 30
      containers:
        - name: headgate
          image: "registry.example.com/headgate:0.10.0"
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: HEADGATE_HA_PEER_ADVERTISED_HOST
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            - name: HEADGATE_HA_PEER_SECRET
              valueFrom:
                secretKeyRef: { name: "headgate", key: "peer-secret" }
            - name: HEADGATE_ADVERTISED_HOST
              value: "headgate.$(NAMESPACE).svc"
            - name: HEADGATE_ASSIGNOR_THREADS
              value: "1"
            - name: HEADGATE_HA_PEER_PORT
              value: "9091"
            - name: HEADGATE_METRICS_PORT
              value: "10094"
            - name: HEADGATE_STORE
              value: "kafka"
            - name: HEADGATE_UPSTREAM_BOOTSTRAP_SERVERS
              value: "broker1.example.com:9092,broker2.example.com:9092,broker3.example.com:9092"
          ports:
            - { name: peer, containerPort: 9091 }
            - { name: bootstrap, containerPort: 9092 }
            - { name: metrics, containerPort: 10094 }
          # An instance opens its ports only after it has reached Kafka.
          startupProbe:
            httpGet: { path: /health/live, port: metrics }
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: { path: /health/ready, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
          # A Service keeps the connections of an unready pod, so a frozen instance must be killed.
          livenessProbe:
            httpGet: { path: /health/live, port: metrics }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 4
            terminationGracePeriodSeconds: 1
          # The delay lets every node remove the pod from the Service before its ports close.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
