{{- include "headgate.restoreSections" . -}}
{{- if .Values.monitoring.podMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "headgate.name" . | quote }}
  labels:
    {{- merge (dict) .Values.monitoring.podMonitor.labels (include "headgate.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # The alert HeadgateDown expects the job "headgate".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "headgate.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      {{- if include "headgate.authenticatesClients" . }}
      authorization:
        type: Bearer
        credentials: { name: {{ quote .Values.admin.readTokenSecret.name }}, key: {{ quote .Values.admin.readTokenSecret.key }} }
      {{- end }}
{{- end }}
