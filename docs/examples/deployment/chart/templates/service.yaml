{{- include "headgate.restoreSections" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "headgate.name" . | quote }}
  labels:
    {{- include "headgate.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if eq ((.Values.service).type | default "") "LoadBalancer" }}
  type: LoadBalancer
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "headgate.selector" . | nindent 4 }}
  # Clients cannot reach a broker that is missing here. Broker N has the port {{ include "headgate.brokerPort" (list . 0) }} + N.
  ports:
    - { name: bootstrap, port: {{ int .Values.ports.bootstrap }} }
    {{- range include "headgate.nodeIds" . | fromJsonArray }}
    - { name: broker-{{ int . }}, port: {{ include "headgate.brokerPort" (list $ .) }} }
    {{- end }}
