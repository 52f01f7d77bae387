# A Kafka Streams application in direct mode, which calls Headgate.configure and Headgate.drainOnSigterm.
# docs/applications.md#a-new-application has its code.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: payments
spec:
  # An evicted single replica has no process to drain to. See docs/zero-downtime.md#adapting-the-examples.
  replicas: 3
  # An old pod drains only after a new one has been RUNNING for this long. Without these fields and
  # the probe, all old pods would stop at once, and none would have a process to hand its tasks to.
  # A new pod is ready before it has processed a record. For a faulty version to stop the rollout,
  # raise this above the time in which one pod restores its share of the state. Then keep
  # progressDeadlineSeconds, 600 by default, above this value plus a pod's startup.
  minReadySeconds: 30
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: payments }
  template:
    metadata:
      labels: { app: payments }
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: state
    spec:
      # This covers DRAIN_SECONDS and the timeout of KafkaStreams.close, so change both values together.
      # A pod stops as soon as its drain is done. See docs/zero-downtime.md#the-costs-of-a-long-drain.
      terminationGracePeriodSeconds: 600
      # If one node takes most pods with it, their tasks wait for the session timeout. This is only a preference.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: payments }
          # The old pods of a rollout are about to go, so they must not count. This needs Kubernetes 1.27.
          matchLabelKeys: [pod-template-hash]
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: payments
          image: registry.example.com/payments:1.0.0
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # The timeout of the drain. Allow at least twice the time in which one pod restores its share
            # of the state, including its standbys.
            - name: DRAIN_SECONDS
              value: "540"
            # Pass these properties in whichever way the application reads its configuration.
            - name: STREAMS_PROPERTIES
              value: |
                application.id=payments
                client.id=$(POD_NAME)
                state.dir=/var/lib/streams/state
                bootstrap.servers=broker1:9092,broker2:9092
                # These four properties select direct mode, also if the code does not call Headgate.configure.
                group.protocol=streams
                headgate.bootstrap.servers=headgate:9092
                default.client.supplier=io.headgate.streams.DirectClientSupplier
                __internal.consumer.wrapper__=io.headgate.streams.DirectConsumer
          # The application must answer with status 200 only in the state RUNNING.
          startupProbe:
            httpGet: { path: /running, port: 8080 }
            periodSeconds: 2
            # A restart would not help a process that is restoring state or waiting for Headgate.
            failureThreshold: 1000000
          # Request the CPU that processing needs, because a new pod on the same node restores at full speed.
          resources:
            # These are placeholders.
            requests: { cpu: 100m, memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /var/lib/streams }
      volumes:
        # The state and the process id survive a restart of the container.
        - name: state
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: payments
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: payments }
