{{- include "headgate.restoreSections" . -}}
{{- $settings := include "headgate.plainSettings" . | fromJson }}
{{- $mounted := include "headgate.mountedSettings" . | fromJson }}
{{- $adminToken := include "headgate.adminTokenSecret" . | fromJson }}
{{- $args := list }}
{{- /* A reference to an empty variable is an error, even if image.tag names an earlier release. */}}
{{- if $adminToken.name }}{{ $args = list "admin.token=${env:HEADGATE_ADMIN_TOKEN}" }}{{ end }}
{{- /* An empty setting becomes an argument, because Headgate refuses an empty variable that would turn off a protection. */}}
{{- range $name, $text := $settings }}
{{- if not (trim $text) }}{{ $args = append $args (print $name "=") }}{{ end }}
{{- end }}
{{- $securityContext := dict
  "runAsNonRoot" true "readOnlyRootFilesystem" true "allowPrivilegeEscalation" false
  "capabilities" (dict "drop" (list "ALL")) "seccompProfile" (dict "type" "RuntimeDefault")
}}
{{- range $field, $value := .Values.securityContext }}{{ $_ := set $securityContext $field $value }}{{ end }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- if .Values.monitoring.scrapeAnnotations }}
{{- $_ := set $annotations "prometheus.io/scrape" "true" }}
{{- $_ := set $annotations "prometheus.io/port" (toJson .Values.ports.metrics) }}
{{- end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "headgate.name" . | quote }}
  labels:
    {{- include "headgate.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  # A new pod receives its shards before the rollout stops the next old one.
  minReadySeconds: 10
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels:
      {{- include "headgate.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- mergeOverwrite (include "headgate.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with $annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with include "headgate.serviceAccountName" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This covers the preStop delay, stop.timeout.ms and the 5 s until a forced exit.
      terminationGracePeriodSeconds: {{ add 20 (div (get $settings "stop.timeout.ms" | default "10000" | atoi) 1000) }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- /* A spread constraint would turn off the scheduler's default ones, for hosts and for zones. */}}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.podSecurityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: headgate
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          {{- with $args }}
          args: [serve{{ range . }}, --set, {{ quote . }}{{ end }}]
          {{- end }}
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: HEADGATE_HA_PEER_ADVERTISED_HOST
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            {{- /* The admin token is not mounted, because commands under `kubectl exec` read it from this variable. */}}
            {{- range $variable, $secret := dict "HEADGATE_HA_PEER_SECRET" .Values.peerSecret "HEADGATE_ADMIN_TOKEN" $adminToken "HEADGATE_ADMIN_READ_TOKEN" .Values.admin.readTokenSecret }}
            {{- if $secret.name }}
            - name: {{ $variable }}
              valueFrom:
                secretKeyRef: { name: {{ quote $secret.name }}, key: {{ quote $secret.key }} }
            {{- end }}
            {{- end }}
            {{- with get $settings "admin.port" }}
            # The address for commands under `kubectl exec`.
            - name: HEADGATE_ADMIN
              value: "127.0.0.1:{{ . }}"
            {{- end }}
            {{- range $name, $text := $settings }}
            {{- if trim $text }}
            - name: HEADGATE_{{ $name | upper | replace "." "_" }}
              value: {{ quote $text }}
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: peer, containerPort: {{ int .Values.ports.peer }} }
            - { name: bootstrap, containerPort: {{ int .Values.ports.bootstrap }} }
            - { name: metrics, containerPort: {{ int .Values.ports.metrics }} }
            {{- if .Values.admin.tokenSecret.name }}
            - { name: admin, containerPort: {{ int .Values.ports.admin }} }
            {{- end }}
          # An instance opens its ports only after it has reached Kafka.
          startupProbe:
            httpGet: { path: /health/live, port: metrics }
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: { path: /health/ready, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
          # A Service keeps the connections of an unready pod, so a frozen instance must be killed.
          livenessProbe:
            httpGet: { path: /health/live, port: metrics }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 4
            terminationGracePeriodSeconds: 1
          # The delay lets every node remove the pod from the Service before its ports close.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- toYaml $securityContext | nindent 12 }}
          {{- if or $mounted .Values.extraVolumeMounts }}
          volumeMounts:
            {{- if $mounted }}
            # Kubernetes updates these files, and Headgate reloads them. A subPath would prevent that.
            - { name: secrets, mountPath: /etc/headgate, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or $mounted .Values.extraVolumes }}
      volumes:
        {{- if $mounted }}
        # The files belong to root. Their default mode, 0644, lets the image's user read them.
        - name: secrets
          projected:
            sources:
              {{- range $name, $secret := $mounted }}
              - secret:
                  name: {{ quote $secret.name }}
                  items: [{ key: {{ quote $secret.key }}, path: {{ quote $name }} }]
              {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
