{{- include "headgate.restoreSections" . -}}
{{- if .Values.admin.tokenSecret.name -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "headgate.name" . }}-admin
  labels:
    {{- include "headgate.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "headgate.selector" . | nindent 4 }}
  ports:
    - { name: admin, port: {{ int .Values.ports.admin }} }
{{- end }}
