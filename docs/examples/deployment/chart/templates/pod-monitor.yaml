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
    {{- $certificateSecret := include "headgate.adminCertificateSecret" . }}
    {{- if $certificateSecret }}
    # Prometheus scrapes the admin port, because the metrics port has no TLS to protect the token.
    - port: admin
      scheme: https
      tlsConfig:
        ca:
          secret: { name: {{ quote $certificateSecret }}, key: ca.crt }
        # Prometheus connects to each pod's address, which the certificate does not list.
        serverName: {{ include "headgate.name" . }}-admin
    {{- else }}
    - port: metrics
    {{- end }}
      {{- if or $certificateSecret (include "headgate.authenticatesClients" .) }}
      authorization:
        type: Bearer
        credentials: { name: {{ quote .Values.admin.readTokenSecret.name }}, key: {{ quote .Values.admin.readTokenSecret.key }} }
      {{- end }}
{{- end }}
