{{- /*
Refuses values that contradict the voters, and a release on a separate etcd. Renders nothing. Where this cannot see the
cluster, the Job `drain` refuses that release, and a broker with such a volume never begins a new cluster.
*/}}
{{- $name := include "milena.name" . }}
{{- $guide := "Moving from a separate etcd in docs/guides/upgrade.md" }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "server.properties" "" }}
{{- if regexMatch "(?m)^milena\\.etcd\\.endpoints=" $installed }}
{{- fail (printf "this release keeps its metadata in a separate etcd. First move it to voters with the chart of 0.8; see %s" $guide) }}
{{- end }}
{{- $claim := printf "data-%s-etcd-0" $name }}
{{- if and (not $installed) (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
{{- fail (printf "the volume %s is from a release on a separate etcd. Install the chart of 0.8 again, and see %s. If that release has moved or is not needed, delete the volume" $claim $guide) }}
{{- end }}
{{- if or (hasKey .Values "etcd") (eq (toString .Values.metadata) "etcd") }}
{{- fail (printf "the chart uses no separate etcd: remove the values etcd and metadata. For a release that has one, first see %s" $guide) }}
{{- end }}

{{- if eq (int .Values.replicas) 2 }}
{{- fail "two voters stop when either one fails: set replicas to 1, or to 3 or more" }}
{{- end }}
{{- $contradictions := list "milena.cluster.name" "controller.quorum.voters" "controller.quorum.auto.join.enable" }}
{{- range $property, $_ := .Values.config }}
{{- if or (hasPrefix "milena.etcd." $property) (has $property $contradictions) }}
{{- fail (printf "config: the first three pods keep the metadata as voters, which %s contradicts: remove it" $property) }}
{{- end }}
{{- end }}
