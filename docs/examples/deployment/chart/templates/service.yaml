apiVersion: v1
kind: Service
metadata:
  name: {{ include "headgate.name" . | quote }}
  labels:
    {{- include "headgate.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "headgate.selector" . | nindent 4 }}
  # Add port {{ include "headgate.brokerPort" (list . 0) }} + N before a broker with node id N joins the cluster.
  ports:
    - { name: bootstrap, port: {{ int .Values.ports.bootstrap }} }
    {{- range .Values.brokers.nodeIds }}
    - { name: broker-{{ int . }}, port: {{ include "headgate.brokerPort" (list $ .) }} }
    {{- end }}
