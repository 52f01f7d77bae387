# A Kafka Streams application that connects through the gateway, and drains in a stop hook.
# See docs/zero-downtime.md. docs/examples/deployment/README.md has the set-up, and the changes
# that a StatefulSet needs.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  # Remove this field if an autoscaler, such as that of keda.yaml, sets the number of pods.
  replicas: 3
  # A new pod is ready once it has joined the group. It must then stay up for this long before an old
  # one drains.
  # A new pod is ready before it has processed a record. For a faulty version to stop the rollout,
  # raise this above the time in which one pod restores its share of the state. Then keep
  # progressDeadlineSeconds, 600 by default, above this value plus a pod's startup.
  minReadySeconds: 30
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: state
    spec:
      # This covers the hook's DRAIN_SECONDS, its last request and KafkaStreams.close().
      # The cluster autoscaler waits only 600 s, unless its --max-graceful-termination-sec is raised.
      terminationGracePeriodSeconds: 900
      # If one node takes most pods with it, their tasks wait for the session timeout. This is only a preference.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: orders }
          # The old pods of a rollout are about to go, so they must not count. This needs Kubernetes 1.27.
          matchLabelKeys: [pod-template-hash]
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile: { type: RuntimeDefault }
      # A proxy that the application needs must be a native sidecar, or it stops during the drain.
      containers:
        - name: orders
          # The image needs a shell, its basic commands and curl.
          image: registry.example.com/orders:1.0.0
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # Use this in application.server, because a draining pod loses its DNS name.
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            # Pass these properties in whichever way the application reads its configuration.
            - name: STREAMS_PROPERTIES
              value: |
                application.id=orders
                # The probe and the hook select the process by this name.
                client.id=$(POD_NAME)
                state.dir=/var/lib/streams/state
                bootstrap.servers=headgate:9092
                group.protocol=streams
                # A lost node closes no connection, and a client waits for each of them in turn.
                request.timeout.ms=10000
                admin.default.api.timeout.ms=10000
                socket.connection.setup.timeout.ms=2000
                socket.connection.setup.timeout.max.ms=4000
                producer.transaction.timeout.ms=60000
            # The paths contain the application.id.
            - name: JOINED_URL
              value: http://headgate-admin:10093/groups/orders/joined
            - name: DRAIN_URL
              value: http://headgate-admin:10093/groups/orders/drain
            - name: DRAIN_SECONDS
              value: "840"
            # With true, the hook does not wait for new standbys. That suits pods that keep their volume.
            - name: DRAIN_ACTIVE_ONLY
              value: "false"
          resources:
            # These are placeholders. A warm-up needs CPU beside the running tasks.
            requests: { cpu: 100m, memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: drain-token, mountPath: /etc/drain, readOnly: true }
            - { name: state, mountPath: /var/lib/streams }
          # A startup probe never runs again once it has passed, so an outage of Headgate does not
          # affect a running pod.
          startupProbe:
            # For two heartbeat intervals, a crashed container's member would pass for this one.
            initialDelaySeconds: 10
            periodSeconds: 5
            timeoutSeconds: 20
            # A restart would not help a process that is loading a global table or waiting for Headgate.
            failureThreshold: 1000000
            exec:
              command:
                - sh
                - -c
                - |
                  result=$(curl --silent --max-time 15 "$JOINED_URL?clientId=$POD_NAME" \
                    --header "Authorization: Bearer $(cat /etc/drain/token)")
                  echo "${result:-No response from $JOINED_URL}"
                  case $result in '{"joined":true'*) ;; *) exit 1 ;; esac
          lifecycle:
            preStop:
              exec:
                # Headgate answers with status 503 while waiting helps. The hook gives up at a refusal,
                # and after 30 s without an answer from Headgate, which a proxy's error is not.
                # Kubernetes discards a hook's output, so the result goes to the container's log.
                command:
                  - sh
                  - -c
                  - |
                    started=$(date +%s) && answered=$started
                    while :; do
                      result=$(curl --silent --show-error --connect-timeout 3 --max-time 15 "$DRAIN_URL" \
                        --header "Authorization: Bearer $(cat /etc/drain/token)" \
                        --header 'Content-Type: application/json' --write-out ' HTTP %{http_code}' \
                        --data "{\"clientIds\":[\"$POD_NAME\"],\"activeOnly\":$DRAIN_ACTIVE_ONLY}" 2>&1 | tr -d '\n')
                      now=$(date +%s)
                      case $result in
                        '{'*' HTTP 503') answered=$now ;;
                        '{'*' HTTP '[24]??) break ;;
                      esac
                      [ $((now - answered)) -lt 30 ] && [ $((now - started)) -lt "$DRAIN_SECONDS" ] || break
                      sleep 1
                    done
                    case $result in
                      '{"safe":true'*) echo "The drain is complete after $((now - started)) s." >>/proc/1/fd/1 ;;
                      *) printf '%s\n' "The drain failed after $((now - started)) s: $result" >>/proc/1/fd/1; exit 1 ;;
                    esac
      volumes:
        # Unlike an environment variable, a mounted Secret follows a rotation of the token.
        - name: drain-token
          secret: { secretName: orders-drain }
        # The state and the process id survive a restart of the container.
        - name: state
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: orders }
