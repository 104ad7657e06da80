{{- /*
What keeps the value `metadata` in line with the other values and with the volumes. Where these checks cannot see the
cluster, the Job `drain` makes them, and a broker never serves its data under the other kind of metadata.
*/}}
{{- $name := include "milena.name" . }}
{{- if include "milena.hasVoters" . }}
{{- if .Values.etcd.external.endpoints }}
{{- fail "metadata=voters and etcd.external both say where the metadata is: remove one" }}
{{- end }}
{{- if eq (int .Values.replicas) 2 }}
{{- fail "two voters stop when either one fails: set replicas to 1, or to 3 or more" }}
{{- end }}
{{- $contradictions := list "milena.cluster.name" "controller.quorum.voters" "controller.quorum.auto.join.enable" }}
{{- range $property, $_ := .Values.config }}
{{- if or (hasPrefix "milena.etcd." $property) (has $property $contradictions) }}
{{- fail (printf "config: %s contradicts metadata=voters, with which the first three pods vote: remove it" $property) }}
{{- end }}
{{- end }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and (dig "spec" "replicas" 0 $installed) (not (dig "metadata" "annotations" "milena/metadata" "" $installed)) }}
{{- fail "this release keeps its metadata in a separate etcd: remove metadata=voters, or move it as docs/guides/etcd.md says" }}
{{- end -}}
# Outlives the release, as the volumes do, so that an installation without metadata=voters is refused.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "milena.metadata" (list . "broker" "-voters") | nindent 2 }}
  annotations: { helm.sh/resource-policy: keep }
{{- else if lookup "v1" "ConfigMap" .Release.Namespace (print $name "-voters") }}
{{- fail (printf "this release keeps its metadata with voters: set metadata=voters. If its volumes are gone, delete the ConfigMap %s-voters" $name) }}
{{- else if (.Values.recovery).id }}
{{- fail "recovery.id needs metadata=voters" }}
{{- end }}
