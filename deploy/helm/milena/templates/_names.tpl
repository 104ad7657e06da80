{{/* The names and labels of the chart's objects. */}}

{{/* A StatefulSet's name may have 52 characters, and the longest suffix must still fit. */}}
{{- define "milena.name" -}}
{{- $own := contains "milena" .Release.Name | ternary .Release.Name (printf "%s-milena" .Release.Name) -}}
{{- .Values.fullnameOverride | default $own | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "milena.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* A broker's host is its pod's name in this domain. */}}
{{- define "milena.brokerDomain" -}}
{{ include "milena.name" . }}-brokers.{{ include "milena.domain" . }}
{{- end }}

{{/* Takes (list $ PORT). The addresses of pods 0 to 2, separated by commas. */}}
{{- define "milena.firstBrokers" -}}
{{- $root := first . -}}
{{- range $index := until (int (min 3 $root.Values.replicas)) -}}
{{ if $index }},{{ end }}{{ include "milena.name" $root }}-{{ $index }}.{{ include "milena.brokerDomain" $root }}:{{ last $ }}
{{- end -}}
{{- end }}

{{/* The names in the certificate for clients, separated by commas. Wildcards keep it valid when brokers are added. */}}
{{- define "milena.clientHosts" -}}
{{- $hosts := list -}}
{{- range $name := list (include "milena.name" .) (printf "%s-brokers" (include "milena.name" .)) -}}
{{- $service := printf "%s.%s" $name $.Release.Namespace -}}
{{- $hosts = concat $hosts (list $name $service (print $service ".svc") (print $service ".svc." $.Values.clusterDomain)) -}}
{{- end -}}
{{- $hosts = append $hosts (printf "*.%s" (include "milena.brokerDomain" .)) -}}
{{- if and .Values.outside.enabled .Values.outside.domain -}}
{{- $hosts = append $hosts (printf "*.%s" .Values.outside.domain) -}}
{{- end -}}
{{ concat $hosts .Values.tls.extraHosts | join "," }}
{{- end }}

{{- define "milena.credentialsSecret" -}}
{{ .Values.credentials.existingSecret | default (printf "%s-credentials" (include "milena.name" .)) }}
{{- end }}

{{- define "milena.internalSecret" -}}
{{ .Values.internalTls.existingSecret | default (printf "%s-internal-tls" (include "milena.name" .)) }}
{{- end }}

{{- define "milena.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "milena.name" .)) }}
{{- end }}

{{/* Takes (list $ COMPONENT). These labels never change, because selectors and claim templates are immutable. */}}
{{- define "milena.selector" -}}
app.kubernetes.io/name: milena
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes (list $ COMPONENT LABELS...). A later label replaces an earlier one of the same name. */}}
{{- define "milena.labels" -}}
{{- $labels := include "milena.selector" (slice . 0 2) | fromYaml -}}
{{- range prepend (slice . 2) (first .).Values.commonLabels | compact }}{{ $_ := mergeOverwrite $labels . }}{{ end -}}
{{ toYaml $labels }}
{{- end }}

{{/* Takes (list $ COMPONENT SUFFIX LABELS...). */}}
{{- define "milena.metadata" -}}
{{- $root := first . -}}
{{- $managed := dict "app.kubernetes.io/managed-by" $root.Release.Service -}}
name: {{ include "milena.name" $root }}{{ index . 2 }}
namespace: {{ $root.Release.Namespace | quote }}
labels: {{- include "milena.labels" (concat (list $root (index . 1) $managed) (slice . 3)) | nindent 2 }}
{{- end }}

{{/* Not empty if the internal CA may sign other certificates. The generated one cannot, because its key is gone. */}}
{{- define "milena.checksNames" -}}
{{ if and .Values.internalTls.existingSecret (not .Values.internalTls.dedicatedCa) }}true{{ end }}
{{- end }}

{{- /* The ConfigMap notes the guard, because whoever has installed a release without it may not read policies. */}}
{{- define "milena.hasScaleGuard" -}}
{{- if eq (toString .Values.scaleDown.guard) "auto" }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "milena.name" .) }}
{{- $isWanted := or (not $installed) (dig "metadata" "annotations" "milena/scale-guard" "" $installed) }}
{{- if and $isWanted (.Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy") }}true{{ end }}
{{- else if .Values.scaleDown.guard }}true{{ end }}
{{- end }}

{{- /* Those of tls and sasl that are on although nobody has chosen that, separated by commas. */}}
{{- define "milena.unchosenSecurity" -}}
{{- $names := list -}}
{{- range list "tls" "sasl" }}{{ if eq (toString (get $.Values .).enabled) "auto" }}{{ $names = append $names . }}{{ end }}{{ end -}}
{{ join "," $names }}
{{- end }}
