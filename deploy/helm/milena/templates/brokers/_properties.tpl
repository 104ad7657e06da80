{{/*
The brokers' server.properties. It is the same for all pods, and has no secret: config providers fill in the rest.

The listeners INTERNAL and CONTROLLER do not depend on any value. TLS and logins for clients can therefore be turned on
in a rolling update, during which old and new brokers still replicate.

A pod that restarts during an upgrade reads the new file with its old image, which refuses unknown properties. A
property that the latest release lacks therefore goes into the container's arguments.
*/}}

{{- define "milena.clientProtocol" -}}
{{ if .Values.sasl.enabled }}SASL_{{ end }}{{ if .Values.tls.enabled }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "milena.scheme" -}}
http{{ if .Values.tls.enabled }}s{{ end }}
{{- end }}

{{/* Takes (list PREFIX FOLDER). The files are read again every few seconds, so a renewal needs no restart. */}}
{{- define "milena.keyStore" -}}
{{ first . }}ssl.keystore.type: PEM
{{ first . }}ssl.keystore.key: ${dir:{{ last . }}:tls.key}
{{ first . }}ssl.keystore.certificate.chain: ${dir:{{ last . }}:tls.crt}
{{- end }}

{{/* As YAML, the properties that `config` may not replace. */}}
{{- define "milena.fixedProperties" -}}
{{- $host := printf "${env:POD_NAME}.%s" (include "milena.brokerDomain" .) -}}
{{- $protocol := include "milena.clientProtocol" . -}}
{{- $outside := .Values.outside.enabled -}}
{{- $password := "${dir:/etc/milena/credentials:admin-password}" -}}
config.providers: env,dir,file
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.file.class: org.apache.kafka.common.config.provider.FileConfigProvider

node.id: ${env:POD_INDEX}
log.dirs: /var/lib/milena/data
{{- if gt (int .Values.cores) 1 }}
milena.cores: {{ .Values.cores }}
{{- end }}
{{- if eq .Values.rack.source "node" }}
broker.rack: ${file:/etc/milena/pod/placement.properties:rack}
{{- else if eq .Values.rack.source "pod" }}
broker.rack: ${env:POD_RACK}
{{- end }}

listeners: CLIENT://:9092,INTERNAL://:9091,CONTROLLER://:9093{{ if $outside }},OUTSIDE://:9094{{ end }}
advertised.listeners: CLIENT://{{ $host }}:9092,INTERNAL://{{ $host }}:9091,CONTROLLER://{{ $host }}:9093
  {{- if $outside }},OUTSIDE://${file:/etc/milena/pod/placement.properties:outside}{{ end }}
listener.security.protocol.map: CLIENT:{{ $protocol }},INTERNAL:SSL,CONTROLLER:SSL
  {{- if $outside }},OUTSIDE:{{ $protocol }}{{ end }}
inter.broker.listener.name: INTERNAL
controller.listener.names: CONTROLLER
milena.http.listeners: http://:9644
{{- range $prefix := list "listener.name.internal." "listener.name.controller." }}
{{ include "milena.keyStore" (list $prefix "/etc/milena/internal") }}
{{ $prefix }}ssl.truststore.type: PEM
{{ $prefix }}ssl.truststore.certificates: ${dir:/etc/milena/internal:ca.crt}
{{ $prefix }}ssl.client.auth: required
{{ $prefix }}ssl.principal.mapping.rules: RULE:^.*$/milena-node/
{{- end }}

{{- if .Values.tls.enabled }}
{{ include "milena.keyStore" (list "" "/etc/milena/tls") }}
{{- end }}
{{- if .Values.console.enabled }}
milena.service.listeners: {{ include "milena.scheme" . }}://:9292
milena.service.admin.password: {{ $password }}
{{- end }}
{{- if .Values.registry.enabled }}
milena.registry.listeners: {{ include "milena.scheme" . }}://:8081
milena.registry.anonymous.enable: {{ not .Values.sasl.enabled | quote }}
{{- end }}

{{- with .Values.bucket.url }}
milena.remote.url: {{ quote . }}
remote.log.storage.system.enable: "true"
{{- end }}
{{- if .Values.bucket.existingSecret }}
milena.remote.access.key: ${dir:/etc/milena/bucket:access-key}
milena.remote.secret.key: ${dir:/etc/milena/bucket:secret-key}
{{- end }}

{{- /* Only a cluster's first start creates SCRAM users, so admin is created even while SASL is off. */}}
{{- $admin := printf "[name=admin,password=%s]" $password }}
milena.scram.bootstrap.users: SCRAM-SHA-512={{ $admin }},SCRAM-SHA-256={{ $admin }}
{{- if .Values.sasl.enabled }}
sasl.enabled.mechanisms: {{ join "," .Values.sasl.mechanisms }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: {{ concat (list "User:admin" "User:milena-node") .Values.sasl.superUsers | join ";" | quote }}
{{- end }}

{{- /* The pods that are named here begin the cluster as its voters, and the others observe. One pod is a single node. */}}
process.roles: broker,controller
controller.quorum.bootstrap.servers: {{ include "milena.firstBrokers" (list . 9093) }}
{{- end }}

{{/* As YAML, the properties that `config` may replace. From three brokers on, none depends on their number. */}}
{{- define "milena.defaultProperties" -}}
{{- $factor := min 3 .Values.replicas -}}
{{- $minimum := max 1 (sub $factor 1) -}}
default.replication.factor: {{ $factor }}
min.insync.replicas: {{ $minimum }}
{{- if lt $factor 3 }}
offsets.topic.replication.factor: {{ $factor }}
transaction.state.log.replication.factor: {{ $factor }}
share.coordinator.state.topic.replication.factor: {{ $factor }}
{{- end }}
milena.auto.balance.enable: true
milena.instances.ports: 9400-9639
{{- if not (hasKey .Values.config "milena.encryption.transit.url") }}
milena.encryption.key.file: /etc/milena/credentials/master-key
{{- end }}
{{- if has "PLAIN" .Values.sasl.mechanisms }}
milena.sasl.plain.scram.users: true
{{- end }}
{{- if .Values.tls.enabled }}
ssl.allow.dn.changes: true
ssl.allow.san.changes: true
{{- end }}
{{- end }}

{{- define "milena.properties" -}}
{{- $fixed := include "milena.fixedProperties" . | fromYaml -}}
{{- with $fixed.Error }}{{ fail . }}{{ end -}}
{{- $all := include "milena.defaultProperties" . | fromYaml -}}
{{- range $name, $value := .Values.config -}}
{{- if hasPrefix "milena.cores" $name }}{{ fail (printf "config: %s follows from the value cores" $name) }}{{ end -}}
{{- if hasKey $fixed $name }}{{ fail (printf "config: the chart sets %s from its other values" $name) }}{{ end -}}
{{- $_ := set $all $name $value -}}
{{- end -}}
{{- range $name, $value := merge $all $fixed }}
{{- /* Helm would print a large number with an exponent, which toJson does not. */}}
{{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
{{- printf "%s=%s\n" $name ($text | replace "\\" "\\\\" | replace "\n" "\\n") }}
{{- end }}
{{- end }}
