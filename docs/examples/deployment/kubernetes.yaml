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
  # Add port 9093 + N before a broker with node id N joins the cluster.
  ports:
    - { name: bootstrap, port: 9092 }
    - { name: broker-0, port: 9093 }
    - { name: broker-1, port: 9094 }
    - { name: broker-2, port: 9095 }
    - { name: broker-3, port: 9096 }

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
        app: "headgate"
        app.kubernetes.io/name: headgate
        app.kubernetes.io/instance: "headgate"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This covers the preStop delay, stop.timeout.ms and the 5 s until a forced exit.
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: "headgate"
      containers:
        - name: headgate
          image: "registry.example.com/headgate:0.4.0"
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
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
