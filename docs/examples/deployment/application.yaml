# A Kafka Streams application whose pods hand their tasks over before they stop.
# See docs/zero-downtime.md, also for the changes that a StatefulSet needs.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  # A new pod joins the group before an old one drains, so it can receive that pod's tasks.
  minReadySeconds: 30
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      # This covers the hook's DRAIN_SECONDS, its last request and KafkaStreams.close().
      terminationGracePeriodSeconds: 900
      containers:
        - name: orders
          # The image needs sh and curl 7.71 or later.
          image: registry.example.com/orders:1.0.0
          env:
            # The application must use POD_NAME as its client.id.
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # The path contains the application.id.
            - name: DRAIN_URL
              value: http://headgate-admin:10093/groups/orders/drain
            - name: DRAIN_SECONDS
              value: "840"
            - name: DRAIN_ACTIVE_ONLY
              value: "false"
          volumeMounts:
            - { name: drain-token, mountPath: /etc/drain, readOnly: true }
          lifecycle:
            preStop:
              exec:
                # curl retries status 503 and connection failures, and gives up at a refusal. Without
                # "safe":true the hook fails, and Kubernetes shows the last response in an event.
                command:
                  - sh
                  - -c
                  - |
                    result=$(curl --silent --max-time 15 "$DRAIN_URL" \
                      --retry 9999 --retry-delay 1 --retry-max-time "$DRAIN_SECONDS" --retry-all-errors \
                      --header "Authorization: Bearer $(cat /etc/drain/token)" \
                      --header 'Content-Type: application/json' \
                      --data "{\"clientIds\":[\"$POD_NAME\"],\"activeOnly\":$DRAIN_ACTIVE_ONLY}" | tail -n 1)
                    echo "${result:-No response from $DRAIN_URL}"
                    case $result in '{"safe":true'*) ;; *) exit 1 ;; esac
      volumes:
        # Unlike an environment variable, a mounted Secret follows a rotation of the token.
        - name: drain-token
          secret: { secretName: orders-drain }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: orders }
