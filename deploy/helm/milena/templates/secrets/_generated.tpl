{{/*
The Secrets that the chart generates. Helm fills them itself if it can read them back from the cluster (by-helm.yaml).
Otherwise each rendering would replace them, so they are rendered empty and a Job fills them (by-job.yaml).
*/}}

{{/*
Not empty if `lookup` reaches a cluster, which returns even an empty list as an object. Helm itself needs the right to
list Secrets. The list can be long, so it is read once.
*/}}
{{- define "milena.seesCluster" -}}
{{- if not (hasKey . "seesCluster") -}}
{{- $_ := set . "seesCluster" (lookup "v1" "Secret" .Release.Namespace "" | empty | not) -}}
{{- end -}}
{{ if .seesCluster }}true{{ end }}
{{- end }}

{{/* As YAML, the keys of each generated Secret, by the suffix of its name. */}}
{{- define "milena.generatedSecrets" -}}
{{- if not .Values.credentials.existingSecret }}
credentials: [admin-password, master-key]
{{- end }}
{{- if not .Values.internalTls.existingSecret }}
internal-tls: [ca.crt, tls.crt, tls.key]
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) (not .Values.tls.certManager.issuerRef) }}
ca: [ca.crt, ca.key]
tls: [ca.crt, tls.crt, tls.key]
{{- end }}
{{- end }}

{{/* Takes (list $ SECRET). A pod waits for the keys that its volume names, so it does not start before the Job has run. */}}
{{- define "milena.secretVolume" -}}
{{- $root := first . -}}
{{- $items := list -}}
{{- range $suffix, $keys := include "milena.generatedSecrets" $root | fromYaml -}}
{{- if and (eq (last $) (print (include "milena.name" $root) "-" $suffix)) (not (include "milena.seesCluster" $root)) -}}
{{- range $keys }}{{ $items = append $items (dict "key" . "path" .) }}{{ end -}}
{{- end -}}
{{- end -}}
{ secretName: {{ last . | quote }}, defaultMode: 0440{{ with $items }}, items: {{ toJson . }}{{ end }} }
{{- end }}
