{{/* What the pods of the brokers and of the Jobs share. */}}

{{- define "milena.podSettings" -}}
# A Service named kafka would otherwise inject KAFKA_* variables, which Milena reads as properties.
enableServiceLinks: false
securityContext:
  {{- $restricted := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- $_ := set $restricted "fsGroupChangePolicy" "OnRootMismatch" }}
  {{- $own := .Values.podSecurityContext | default dict }}
  {{- if .Values.platformAssignsIds }}{{ $own = omit $own "runAsUser" "runAsGroup" "fsGroup" }}{{ end }}
  {{- mergeOverwrite $restricted $own | toYaml | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ COMPONENT). */}}
{{- define "milena.jobPodMetadata" -}}
{{- $jobs := (first .).Values.jobs -}}
labels: {{- include "milena.labels" (append . $jobs.podLabels) | nindent 2 }}
{{- with $jobs.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "milena.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (toJson .Values.image.tag | trimAll "\"") | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* For a container that runs one command of `milena kubernetes`. */}}
{{- define "milena.commandResources" -}}
resources:
  requests: { cpu: 100m, memory: 128Mi }
  limits: { memory: 512Mi }
{{- end }}

{{/* Makes the `milena` command connect as a node of the cluster, which ACLs do not restrict. */}}
{{- define "milena.commandVariables" -}}
- { name: MILENA_CA, value: /etc/milena/internal/ca.crt }
- { name: MILENA_CERT, value: /etc/milena/internal/tls.crt }
- { name: MILENA_KEY, value: /etc/milena/internal/tls.key }
{{- end }}
