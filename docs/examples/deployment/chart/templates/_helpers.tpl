{{/*
`helm upgrade --reuse-values` takes its defaults from the installed chart, so every template must
render without the values that the schema does not require.
*/}}

{{/*
A section without entries, such as `tls:`, is null, and Helm removes it together with its defaults.
This restores the sections that templates look into, as values.yaml has them.
*/}}
{{- define "headgate.restoreSections" -}}
{{- include "headgate.addMissing" (list .Values (fromYaml `
brokers: { tls: { enabled: false, caSecret: { name: "", key: ca.crt }, clientSecretName: "" } }
tls: { secretName: "", clientAuth: none, clientCaSecret: { name: "", key: ca.crt } }
sasl: { mechanism: "", username: "", passwordSecret: { name: "", key: password } }
peerSecret: { name: headgate, key: peer-secret }
admin: { tokenSecret: { name: "", key: admin-token }, readTokenSecret: { name: "", key: read-token } }
ports: { peer: 9091, bootstrap: 9092, admin: 10093, metrics: 10094 }
monitoring: { scrapeAnnotations: false, podMonitor: { enabled: false, labels: {} } }
settings: {}
secretSettings: {}
podAnnotations: {}
`)) -}}
{{- end -}}

{{/* Takes a map and its defaults. Unlike `merge`, it keeps an empty string that the map has. */}}
{{- define "headgate.addMissing" -}}
{{- $map := first . -}}
{{- range $key, $default := last . -}}
  {{- if not (hasKey $map $key) }}{{ $_ := set $map $key $default -}}
  {{- else if kindIs "map" $default }}{{ include "headgate.addMissing" (list (get $map $key) $default) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The name of the resources. It is also the selector, so it is never truncated. */}}
{{- define "headgate.name" -}}
{{- $suffix := contains "headgate" .Release.Name | ternary "" "-headgate" -}}
{{- .Values.fullnameOverride | default (print .Release.Name $suffix) -}}
{{- end -}}

{{- define "headgate.selector" -}}
app: {{ include "headgate.name" . | quote }}
{{- end -}}

{{- define "headgate.ownLabels" -}}
{{ include "headgate.selector" . }}
app.kubernetes.io/name: headgate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "headgate.labels" -}}
{{ include "headgate.ownLabels" . }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "headgate.serviceAccountName" -}}
{{- with .Values.serviceAccount -}}
{{- .name | default (.create | default false | ternary (include "headgate.name" $) "") -}}
{{- end -}}
{{- end -}}

{{/* Is not empty if every client must authenticate. Headgate then requires a token on both HTTP ports. */}}
{{- define "headgate.authenticatesClients" -}}
{{- if or .Values.sasl.mechanism (eq .Values.tls.clientAuth "required") }}true{{ end -}}
{{- end -}}

{{/*
A JSON object with the Secret's name and key for the admin token. The name is empty if there is no token.
Only admin.tokenSecret also opens the admin port beyond loopback.
*/}}
{{- define "headgate.adminTokenSecret" -}}
{{- if and (not .Values.admin.tokenSecret.name) (include "headgate.authenticatesClients" .) -}}
  {{- dict "name" .Values.peerSecret.name "key" "admin-token" | toJson -}}
{{- else -}}
  {{- toJson .Values.admin.tokenSecret -}}
{{- end -}}
{{- end -}}

{{/* The name of the Secret with the admin port's certificate. It is empty if that port serves HTTP. */}}
{{- define "headgate.adminCertificateSecret" -}}
{{- with get .Values.secretSettings "admin.ssl.certificate.location" }}{{ .name }}{{ end -}}
{{- end -}}

{{/* Takes the root context and a node id. */}}
{{- define "headgate.brokerPort" -}}
{{- $values := (first .).Values -}}
{{- sub (add $values.ports.bootstrap 1 (last .)) $values.brokers.firstNodeId -}}
{{- end -}}

{{/*
A JSON array with the node ids that the Service has a port for. The range omits the pod's other
ports, which the Service must not expose.
*/}}
{{- define "headgate.nodeIds" -}}
{{- $ids := list -}}
{{- $taken := list -}}
{{- range .Values.ports }}{{ $taken = append $taken (int .) }}{{ end -}}
{{- range $offset := until 32 -}}
  {{- $id := add $.Values.brokers.firstNodeId $offset -}}
  {{- $port := include "headgate.brokerPort" (list $ $id) | atoi -}}
  {{- if and (le $port 65535) (not (has $port $taken)) }}{{ $ids = append $ids (int $id) }}{{ end -}}
{{- end -}}
{{- range .Values.brokers.nodeIds }}{{ $ids = append $ids (int .) }}{{ end -}}
{{- toJson (uniq $ids) -}}
{{- end -}}

{{/* The text of a setting's value. Unlike toString, toJson does not print 1000000 as 1e+06. */}}
{{- define "headgate.text" -}}
{{- if kindIs "string" . }}{{ . }}
{{- else if kindIs "slice" . }}{{ join "," . }}
{{- else }}{{ toJson . }}
{{- end }}
{{- end -}}

{{/* Takes whether SASL is on and whether TLS is on. */}}
{{- define "headgate.protocol" -}}
{{- if first . }}SASL_{{ end }}{{ if last . }}SSL{{ else }}PLAINTEXT{{ end -}}
{{- end -}}

{{/* `settings` as a JSON object of texts. Null removes an entry of an earlier values file. */}}
{{- define "headgate.extraSettings" -}}
{{- $settings := dict -}}
{{- range $name, $value := .Values.settings -}}
  {{- if not (kindIs "invalid" $value) -}}
    {{- $_ := set $settings $name (include "headgate.text" $value) -}}
  {{- end -}}
{{- end -}}
{{- toJson $settings -}}
{{- end -}}

{{/* A JSON object with the Secret's name and key for each setting that is mounted as a file. */}}
{{- define "headgate.mountedSettings" -}}
{{- $tls := .Values.tls -}}
{{- $brokerTls := .Values.brokers.tls -}}
{{- $own := dict
  "ssl.certificate.location" (dict "name" $tls.secretName "key" "tls.crt")
  "ssl.key.location" (dict "name" $tls.secretName "key" "tls.key")
  "ssl.ca.location" $tls.clientCaSecret
  "upstream.ssl.truststore.location" $brokerTls.caSecret
  "upstream.ssl.keystore.certificate.chain" (dict "name" $brokerTls.clientSecretName "key" "tls.crt")
  "upstream.ssl.keystore.key" (dict "name" $brokerTls.clientSecretName "key" "tls.key")
  "upstream.sasl.password" .Values.sasl.passwordSecret
-}}
{{- $mounted := dict -}}
{{- range list $own .Values.secretSettings -}}
  {{- range $name, $secret := . -}}
    {{- if and $secret $secret.name }}{{ $_ := set $mounted $name $secret }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- toJson $mounted -}}
{{- end -}}

{{/* A JSON object with the settings that the container gets as plain environment variables or, if empty, as arguments. */}}
{{- define "headgate.plainSettings" -}}
{{- $v := .Values -}}
{{- $settings := dict
  "store" "kafka"
  "upstream.bootstrap.servers" (join "," $v.brokers.bootstrapServers)
  "advertised.host" (printf "%s.$(NAMESPACE).svc" (include "headgate.name" .))
  "port" (toJson $v.ports.bootstrap)
  "ha.peer.port" (toJson $v.ports.peer)
  "admin.port" (toJson $v.ports.admin)
  "metrics.port" (toJson $v.ports.metrics)
  "gateway.first.node.id" (toJson $v.brokers.firstNodeId)
  "security.protocol" (include "headgate.protocol" (list $v.sasl.mechanism $v.tls.secretName))
  "upstream.security.protocol" (include "headgate.protocol" (list $v.sasl.mechanism $v.brokers.tls.enabled))
  "assignor.threads" "1"
-}}
{{- /* Headgate's defaults are omitted, so that `kubectl apply` keeps what `kubectl set env` has changed. */ -}}
{{- range $name, $default := dict "port" "9092" "admin.port" "10093" "gateway.first.node.id" "0" "security.protocol" "PLAINTEXT" "upstream.security.protocol" "PLAINTEXT" -}}
  {{- if eq (get $settings $name) $default }}{{ $_ := unset $settings $name }}{{ end -}}
{{- end -}}
{{- $extra := include "headgate.extraSettings" . | fromJson -}}
{{- with $v.sasl.mechanism }}{{ $_ := set $extra "upstream.sasl.mechanism" . }}{{ end -}}
{{- with $v.sasl.username }}{{ $_ := set $extra "upstream.sasl.username" . }}{{ end -}}
{{- if $v.tls.secretName }}{{ $_ := set $extra "ssl.client.auth" $v.tls.clientAuth }}{{ end -}}
{{- if $v.admin.tokenSecret.name }}{{ $_ := set $extra "admin.host" (get $extra "host" | default "0.0.0.0") }}{{ end -}}
{{- /* Kubernetes would expand $(NAME) in a value, and reduces $$ to $. */ -}}
{{- range $name, $text := $extra }}{{ $_ := set $settings $name (replace "$" "$$" $text) }}{{ end -}}
{{- range $name, $secret := include "headgate.mountedSettings" . | fromJson -}}
  {{- $format := hasSuffix ".location" $name | ternary "/etc/headgate/%s" "${directory:/etc/headgate:%s}" -}}
  {{- $_ := set $settings $name (printf $format $name) -}}
{{- end -}}
{{- toJson $settings -}}
{{- end -}}
