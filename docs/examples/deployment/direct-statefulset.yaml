# The application of direct-application.yaml, whose pods drain and keep their state on volumes.
# docs/examples/deployment/README.md#with-persistent-volumes says what differs from a Deployment.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ledger
spec:
  # A pod stops before its replacement starts, so a drain needs at least two pods.
  replicas: 3
  serviceName: ledger
  # The next pod drains only after a restarted one has been RUNNING for this long. For a faulty version
  # to stop the rollout, raise this above the time in which one pod restores its share of the state.
  # Older releases of Kubernetes ignore this field under the policy Parallel; 1.34 honours it.
  minReadySeconds: 30
  # With the default policy, a scale to zero would drain all state into pod 0, and that pod would get
  # all tasks at the next start. With this policy, a rollout stops a pod even while another is unready.
  # Start a rollout only while all pods are ready, and none is terminating.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: ledger }
  template:
    metadata:
      labels: { app: ledger }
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
            matchLabels: { app: ledger }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: ledger
          image: registry.example.com/ledger:1.0.0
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
                application.id=ledger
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
          resources:
            # These are placeholders. A warm-up needs CPU beside the running tasks.
            requests: { cpu: 100m, memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /var/lib/streams }
  # The state and the process id survive the replacement of the pod, a scale-in and the deletion of this object.
  volumeClaimTemplates:
    - metadata: { name: state }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Allow for the state of all tasks, because a pod keeps the copies that it receives in the other pods' drains.
          requests: { storage: 10Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ledger
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: ledger }
