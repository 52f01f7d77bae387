# A Kafka Streams application whose static members keep their state on volumes, and stop without a drain.
# It connects through the gateway, and needs these group configs (docs/failures.md#a-crash-or-a-failed-host):
#
#   headgate groups config inventory --set streams.num.standby.replicas=1 --set streams.takeover.timeout.ms=4000 --set streams.takeover.standby.required=false --set streams.rack.aware.assignment.tags=node
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: inventory
spec:
  # A pod stops before its replacement starts, so a standby needs at least two pods.
  replicas: 3
  serviceName: inventory
  # A restarted pod has this long to catch up before the next one stops. Older releases of Kubernetes
  # ignore this field under the policy Parallel; 1.34 honours it.
  minReadySeconds: 30
  # With the default policy, a stuck pod would keep later ones from being recreated, and after a full
  # stop pod 0 would restore all state alone. With this policy, a rollout stops a pod even while
  # another is unready, so a task can lose both its owner and its standby.
  # Start a rollout only while all pods are ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: inventory }
  template:
    metadata:
      labels: { app: inventory }
    spec:
      # This covers the timeout of KafkaStreams.close.
      terminationGracePeriodSeconds: 30
      # If one node takes most pods with it, their tasks wait for the session timeout. This is only a preference.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: inventory }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: inventory
          image: registry.example.com/inventory:1.0.0
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # Kafka Streams refuses a tag of more than 30 characters, which many node names and some IPv6 addresses exceed.
            - name: NODE_IP
              valueFrom:
                fieldRef: { fieldPath: status.hostIP }
            # Pass these properties in whichever way the application reads its configuration.
            - name: STREAMS_PROPERTIES
              value: |
                application.id=inventory
                client.id=$(POD_NAME)
                group.instance.id=$(POD_NAME)
                # This keeps a task and its standby on different nodes.
                client.tag.node=$(NODE_IP)
                state.dir=/var/lib/streams/state
                # An old copy would bring deleted rows back. In return, a kill after six hours deletes the
                # state, including any store without a changelog. See docs/stores.md#without-the-library.
                state.cleanup.dir.max.age.ms=21600000
                bootstrap.servers=headgate:9092
                group.protocol=streams
                # The takeover timeout needs exactly-once. Under at-least-once, a live pod that is removed
                # can overwrite newer state and output.
                processing.guarantee=exactly_once_v2
                # A lost node closes no connection, and a client waits for each of them in turn.
                request.timeout.ms=10000
                admin.default.api.timeout.ms=10000
                socket.connection.setup.timeout.ms=2000
                socket.connection.setup.timeout.max.ms=4000
                producer.transaction.timeout.ms=60000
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
  # The state and the process id survive the replacement of the pod.
  volumeClaimTemplates:
    - metadata: { name: state }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: inventory
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: inventory }
