{{- /*
Renders nothing, or fails with every problem that values.schema.json cannot describe. The rules follow
those in src/config/, and each template below prints one line per problem.
*/ -}}

{{- define "headgate.basicProblems" }}
{{- $name := include "headgate.name" . }}
{{- /* A Service's name has at most 63 characters, which include "-admin". */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,55}[a-z0-9])?$" $name) }}
The name {{ quote $name }} must have at most 57 lowercase letters, digits and hyphens, and start with a letter. Set fullnameOverride to such a name.
{{- end }}
{{- if not .Values.image.repository }}
image.repository is required.
{{- end }}
{{- if not .Values.peerSecret.name }}
peerSecret.name is required.
{{- end }}
{{- if not .Values.brokers.bootstrapServers }}
brokers.bootstrapServers is required: a list of host:port.
{{- end }}
{{- range .Values.brokers.bootstrapServers }}
{{- $port := regexFind "[0-9]+$" . | atoi }}
{{- if or (not (regexMatch `^(\[[0-9a-fA-F:.]+\]|[\w.-]+):[0-9]+$` .)) (lt $port 1) (gt $port 65535) }}
brokers.bootstrapServers has the entry {{ regexReplaceAll ".*@" . "...@" | quote }}; expected one host:port in each entry.
{{- end }}
{{- end }}
{{- end }}

{{- define "headgate.portProblems" }}
{{- $owners := dict }}
{{- range $name, $port := .Values.ports }}
{{- with get $owners (toJson $port) }}
{{ . }} and ports.{{ $name }} are both {{ int $port }}.
{{- end }}
{{- $_ := set $owners (toJson $port) (print "ports." $name) }}
{{- end }}
{{- $first := int .Values.brokers.firstNodeId }}
{{- range .Values.brokers.nodeIds }}
{{- $port := include "headgate.brokerPort" (list $ .) }}
{{- if lt (int .) $first }}
brokers.nodeIds has {{ int . }}, which is below brokers.firstNodeId ({{ $first }}).
{{- else if gt (atoi $port) 65535 }}
brokers.nodeIds has {{ int . }}, whose port {{ $port }} is above 65535. Raise brokers.firstNodeId.
{{- else if hasKey $owners $port }}
brokers.nodeIds has {{ int . }}, whose port {{ $port }} is {{ get $owners $port }}. Change that value or brokers.firstNodeId.
{{- end }}
{{- end }}
{{- end }}

{{- define "headgate.settingProblems" }}
{{- $types := .Files.Get "setting-types.json" | fromJson }}
{{- /* The value that stands for each of these settings. The chart supports none for the empty ones. */}}
{{- $reserved := dict
  "port" "ports.bootstrap" "ha.peer.port" "ports.peer" "admin.port" "ports.admin" "metrics.port" "ports.metrics"
  "upstream.bootstrap.servers" "brokers.bootstrapServers" "gateway.first.node.id" "brokers.firstNodeId"
  "gateway.port.base" "brokers.firstNodeId" "gateway.addresses" "brokers.nodeIds"
  "security.protocol" "tls.secretName and sasl.mechanism" "ssl.client.auth" "tls.clientAuth"
  "ssl.certificate.location" "tls.secretName" "ssl.key.location" "tls.secretName" "ssl.ca.location" "tls.clientCaSecret"
  "upstream.security.protocol" "brokers.tls.enabled and sasl.mechanism" "upstream.config" "brokers.tls and sasl"
  "upstream.ssl.truststore.location" "brokers.tls.caSecret" "upstream.ssl.truststore.certificates" "brokers.tls.caSecret"
  "upstream.ssl.keystore.key" "brokers.tls.clientSecretName" "upstream.ssl.keystore.certificate.chain" "brokers.tls.clientSecretName"
  "upstream.sasl.mechanism" "sasl.mechanism" "upstream.sasl.username" "sasl.username" "upstream.sasl.password" "sasl.passwordSecret"
  "ha.peer.secret" "peerSecret" "admin.host" "admin.tokenSecret" "admin.token" "admin.tokenSecret" "admin.read.token" "admin.readTokenSecret"
  "store" "" "data.dir" "" "acl.file" "" "sasl.users.file" "" "ha.peer.host" "" "ha.peer.advertised.host" ""
}}
{{- range $field := list "settings" "secretSettings" }}
{{- range $name, $value := get $.Values $field }}
{{- $type := get $types $name }}
{{- $text := include "headgate.text" $value }}
{{- if kindIs "invalid" $value }}
{{- else if and (eq $field "settings") (kindIs "map" $value) }}
settings.{{ $name }} is a map; expected a whole name such as "log.level". With --set, write 'settings.log\.level=debug'.
{{- else if not $type }}
{{ $field }} has the unknown setting {{ quote $name }}. See docs/reference/settings.md.
{{- else if hasKey $reserved $name }}
{{ $field }} must not have {{ $name }}. {{ with get $reserved $name }}Use {{ . }}.{{ else }}The chart runs a gateway with store=kafka on the pod's address.{{ end }}
{{- else if eq $field "secretSettings" }}
{{- if not (or (eq $type "password") (hasSuffix ".location" $name)) }}
secretSettings has {{ $name }}, which is neither a secret nor a file. Move it to settings.
{{- else if not $value.name }}
secretSettings has {{ $name }} without the name of a Secret.
{{- end }}
{{- else if or (eq $type "password") (hasSuffix ".location" $name) }}
settings has {{ $name }}, which must come from a Secret. Move it to secretSettings.
{{- else if and (has $type (list "int" "long")) (not (regexMatch "^[+-]?[0-9]+$" $text)) }}
settings has {{ $name }}={{ quote $text }}; expected an integer.
{{- else if and (eq $type "boolean") (not (has (lower $text) (list "true" "false"))) }}
settings has {{ $name }}={{ quote $text }}; expected true or false.
{{- else if and (has $name (list "host" "metrics.host")) (not (has $text (list "0.0.0.0" "::"))) }}
settings has {{ $name }}={{ quote $text }}; expected 0.0.0.0 or ::, so that the Service and the probes reach the pod.
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "headgate.securityProblems" }}
{{- $v := .Values }}
{{- $all := include "headgate.plainSettings" . | fromJson }}
{{- /* A setting whose feature is off would suggest a protection that is not in effect. */}}
{{- range $pattern, $feature := dict
  `^ssl\.` (list "tls.secretName" $v.tls.secretName)
  `^upstream\.ssl\.` (list "brokers.tls.enabled" $v.brokers.tls.enabled)
  `^(upstream\.)?sasl\.` (list "sasl.mechanism" $v.sasl.mechanism)
  `^admin\..*\.token$` (list "admin.tokenSecret.name" (include "headgate.adminTokenSecret" . | fromJson).name)
}}
{{- range $name, $text := $all }}
{{- if and (regexMatch $pattern $name) (not (last $feature)) }}
{{ first $feature }} is required, because the values set {{ $name }}.
{{- end }}
{{- end }}
{{- end }}

{{- if ne (eq $v.tls.clientAuth "none") (empty $v.tls.clientCaSecret.name) }}
tls.clientAuth and tls.clientCaSecret.name must be set together.
{{- end }}
{{- if ne (hasKey $all "admin.ssl.certificate.location") (hasKey $all "admin.ssl.key.location") }}
secretSettings must have both admin.ssl.certificate.location and admin.ssl.key.location, or neither.
{{- end }}
{{- if and $v.brokers.tls.enabled (not $v.tls.secretName) (ne (get $all "gateway.allow.plaintext.clients" | lower) "true") }}
brokers.tls.enabled is true, but clients would send their passwords and records to Headgate without TLS. Set tls.secretName, or, if a service mesh encrypts these connections, gateway.allow.plaintext.clients=true in settings.
{{- end }}
{{- $hasKeyStore := hasKey $all "upstream.ssl.keystore.location" }}
{{- if and $hasKeyStore $v.brokers.tls.clientSecretName }}
brokers.tls.clientSecretName and upstream.ssl.keystore.location are both set. Remove one of them.
{{- end }}
{{- $sharesIdentity := eq (get $all "gateway.allow.shared.identity" | lower) "true" }}
{{- if get $all "gateway.client.keys.dir" }}
{{- if not (and $v.tls.secretName (eq $v.tls.clientAuth "required")) }}
gateway.client.keys.dir needs a certificate from every client. Set tls.secretName, tls.clientAuth=required and tls.clientCaSecret.
{{- end }}
{{- if not $v.brokers.tls.enabled }}
gateway.client.keys.dir needs TLS to the brokers. Set brokers.tls.enabled=true.
{{- end }}
{{- if $v.sasl.mechanism }}
gateway.client.keys.dir and sasl.mechanism are both set, but the brokers identify clients either by certificate or by SASL. Remove one of them.
{{- end }}
{{- if $sharesIdentity }}
gateway.client.keys.dir gives each client its own rights, so it excludes a shared identity. Remove gateway.allow.shared.identity from settings.
{{- end }}
{{- else if and (or $hasKeyStore $v.brokers.tls.clientSecretName) (not $v.sasl.mechanism) (not $sharesIdentity) }}
Every client would get the rights of Headgate's client certificate. Give Headgate a key for each application with gateway.client.keys.dir in settings, set sasl.mechanism, or accept this with gateway.allow.shared.identity=true in settings.
{{- end }}

{{- if hasKey $all "upstream.sasl.jaas.config" }}
{{- else if eq $v.sasl.mechanism "OAUTHBEARER" }}
{{- $required := list "token.endpoint.url" }}
{{- if not (get $all "upstream.sasl.oauthbearer.token.endpoint.url" | lower | hasPrefix "file:") }}
{{- $required = concat $required (list "client.credentials.client.id" "client.credentials.client.secret") }}
{{- end }}
{{- range $required }}
{{- if not (get $all (print "upstream.sasl.oauthbearer." .)) }}
sasl.mechanism OAUTHBEARER needs the setting upstream.sasl.oauthbearer.{{ . }}.
{{- end }}
{{- end }}
{{- else if and $v.sasl.mechanism (not (and $v.sasl.username $v.sasl.passwordSecret.name)) }}
sasl.mechanism {{ $v.sasl.mechanism }} needs sasl.username and sasl.passwordSecret.name.
{{- end }}
{{- end }}

{{- define "headgate.tokenProblems" }}
{{- $v := .Values }}
{{- $adminToken := include "headgate.adminTokenSecret" . | fromJson }}
{{- with $v.admin.readTokenSecret }}
{{- if and .name (not $adminToken.name) }}
admin.readTokenSecret needs admin.tokenSecret.name.
{{- else if and .name (has . (list $adminToken $v.peerSecret)) }}
admin.readTokenSecret must differ from the admin token and peerSecret, which allow changes. Name a key with a random token of its own.
{{- end }}
{{- end }}
{{- $authenticatesClients := include "headgate.authenticatesClients" . }}
{{- if $v.monitoring.podMonitor.enabled }}
{{- $scrapesAdminPort := include "headgate.adminCertificateSecret" . }}
{{- if and $scrapesAdminPort (not $v.admin.tokenSecret.name) }}
monitoring.podMonitor needs admin.tokenSecret.name, because it scrapes the admin port when that port has a certificate. Without that value, the port stays on loopback.
{{- end }}
{{- if and (or $scrapesAdminPort $authenticatesClients) (not $v.admin.readTokenSecret.name) }}
monitoring.podMonitor needs admin.readTokenSecret.name, because {{ if $scrapesAdminPort }}it scrapes the admin port when that port has a certificate{{ else }}the metrics require a token when clients authenticate{{ end }}. Create that Secret with a token from "openssl rand -hex 32" in the key {{ $v.admin.readTokenSecret.key }}.
{{- end }}
{{- end }}
{{- if and $authenticatesClients $v.monitoring.scrapeAnnotations }}
monitoring.scrapeAnnotations cannot give Prometheus the token that the metrics require when clients authenticate. Set it to false and set admin.readTokenSecret.name. Then use monitoring.podMonitor, or a scrape job named "headgate" that sends that token.
{{- end }}
{{- end }}

{{- define "headgate.serviceProblems" }}
{{- $service := .Values.service | default dict }}
{{- if eq ($service.type | default "") "LoadBalancer" }}
{{- if not (get .Values.settings "advertised.host") }}
service.type LoadBalancer needs advertised.host in settings: the name by which all clients reach the load balancer.
{{- end }}
{{- if not (or $service.loadBalancerSourceRanges (include "headgate.authenticatesClients" .)) }}
service.type LoadBalancer is public on most clouds, and clients do not authenticate. Set sasl.mechanism or tls.clientAuth=required, or list the clients' networks in service.loadBalancerSourceRanges.
{{- end }}
{{- else if $service.loadBalancerSourceRanges }}
service.loadBalancerSourceRanges restricts only a load balancer. Remove it, or set service.type=LoadBalancer.
{{- end }}
{{- range $service.loadBalancerSourceRanges }}
{{- if not (regexMatch `^([0-9]{1,3}(\.[0-9]{1,3}){3}|[0-9a-fA-F]*:[0-9a-fA-F:.]+)/[0-9]{1,3}$` .) }}
service.loadBalancerSourceRanges has the entry {{ quote . }}; expected one network, such as 10.0.0.0/8, in each entry.
{{- end }}
{{- end }}
{{- end }}

{{- define "headgate.podProblems" }}
{{- $v := .Values }}
{{- range $field := list "commonLabels" "podLabels" }}
{{- range $name, $_ := include "headgate.ownLabels" $ | fromYaml }}
{{- if hasKey (get $v $field | default dict) $name }}
{{ $field }} must not have {{ $name }}, which the chart sets.
{{- end }}
{{- end }}
{{- end }}
{{- if and ($v.serviceAccount).annotations (not $v.serviceAccount.create) }}
serviceAccount.annotations needs serviceAccount.create=true.
{{- end }}

{{- range $v.extraEnv }}
{{- /* The two exceptions are for commands under `kubectl exec`. */}}
{{- if and (hasPrefix "HEADGATE_" .name) (not (has .name (list "HEADGATE_BOOTSTRAP" "HEADGATE_ADMIN_CA"))) }}
extraEnv has {{ .name }}. Put Headgate's settings into settings or secretSettings.
{{- else if and (hasKey . "value") (not (kindIs "string" .value)) }}
extraEnv has {{ .name }}={{ toJson .value }}; expected a string. Quote it, or use --set-string.
{{- else if eq .name "NAMESPACE" }}
extraEnv must not have NAMESPACE, which the chart sets.
{{- end }}
{{- end }}
{{- range $v.extraContainers }}
{{- if eq .name "headgate" }}
extraContainers must not have the name "headgate", which the chart uses.
{{- end }}
{{- end }}
{{- $volumes := list }}
{{- range $v.extraVolumes }}
{{- if eq .name "secrets" }}
extraVolumes must not have the name "secrets", which the chart uses.
{{- end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range $v.extraVolumeMounts }}
{{- if not (has .name $volumes) }}
extraVolumeMounts has {{ quote .name }}, which is not in extraVolumes.
{{- else if regexMatch "^/etc/headgate(/|$)" .mountPath }}
extraVolumeMounts has the path {{ quote .mountPath }}, but the chart mounts its Secrets at /etc/headgate.
{{- end }}
{{- end }}
{{- end }}

{{- /*
The running instances reject a pod that differs in TLS or in its first node id. An unfinished rollout
is not checked, because the change may be the one that undoes it.
*/}}
{{- define "headgate.rolloutProblems" }}
{{- if and .Release.IsUpgrade .Values.replicas }}
{{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace (include "headgate.name" .) }}
{{- $status := $installed.status | default dict }}
{{- if and $status.readyReplicas (eq (int $status.updatedReplicas) (int $status.replicas)) }}
{{- $running := dict }}
{{- range $installed.spec.template.spec.containers }}
{{- if eq .name "headgate" }}{{ range .env }}{{ $_ := set $running .name .value }}{{ end }}{{ end }}
{{- end }}
{{- $remedy := "Stop all instances first, with replicas=0, and start them once their pods are gone." }}
{{- if eq (get $running "HEADGATE_SECURITY_PROTOCOL" | default "" | hasSuffix "SSL") (empty .Values.tls.secretName) }}
tls.secretName would turn TLS on or off, which a rolling update cannot do. {{ $remedy }}
{{- end }}
{{- if ne (get $running "HEADGATE_GATEWAY_FIRST_NODE_ID" | default "0") (toJson .Values.brokers.firstNodeId) }}
brokers.firstNodeId would change, which a rolling update cannot do. {{ $remedy }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- include "headgate.restoreSections" . -}}
{{- $problems := "" }}
{{- range list "basic" "port" "setting" "security" "token" "service" "pod" "rollout" }}
{{- $problems = print $problems (include (printf "headgate.%sProblems" .) $) }}
{{- end }}
{{- with $problems }}
{{- fail (print "These values cannot work:" (replace "\n" "\n- " .)) }}
{{- end }}
