{{- $name := include "milena.name" . }}
{{- $selector := include "milena.selector" (list . "broker") -}}
# The bootstrap address and the console.
apiVersion: v1
kind: Service
metadata: {{- include "milena.metadata" (list . "bootstrap" "") | nindent 2 }}
spec:
  selector: {{- $selector | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- if .Values.console.enabled }}
    - { name: console, port: 9292, targetPort: console }
    {{- end }}
    {{- if .Values.registry.enabled }}
    - { name: registry, port: 8081, targetPort: registry }
    {{- end }}
---
# Gives each broker its DNS name, which the others need before it can become ready.
apiVersion: v1
kind: Service
metadata: {{- include "milena.metadata" (list . "broker" "-brokers") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $selector | nindent 4 }}
  ports:
    - { name: internal, port: 9091, targetPort: internal }
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: controller, port: 9093, targetPort: controller }
    - { name: metrics, port: 9644, targetPort: metrics }

{{- $outside := .Values.outside }}
{{- if $outside.enabled }}
{{- /* The empty suffix stands for the bootstrap address. */}}
{{- $suffixes := list "" }}
{{- range until (int .Values.replicas) }}{{ $suffixes = append $suffixes (print "-" .) }}{{ end }}
{{- range $suffix := $suffixes }}
{{- $annotations := deepCopy $outside.annotations }}
{{- with $outside.domain }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (print $name $suffix "." .) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "milena.metadata" (list $ "outside" (print $suffix "-outside")) | nindent 2 }}
  {{- with $annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $outside.type }}
  {{- with $outside.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- if $suffix }}
  # A broker can lead partitions while it is not ready.
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- $selector | nindent 4 }}
    {{- if $suffix }}
    statefulset.kubernetes.io/pod-name: {{ $name }}{{ $suffix }}
    {{- end }}
  ports:
    - { name: kafka, port: {{ $outside.port }}, targetPort: outside }
    {{- /* Each further core listens and advertises 10 ports above the one before it. */}}
    {{- range $core := untilStep 1 (int (empty $suffix | ternary 1 $.Values.cores)) 1 }}
    - { name: kafka-{{ $core }}, port: {{ add $outside.port (mul 10 $core) }}, targetPort: {{ add 9094 (mul 10 $core) }} }
    {{- end }}
{{- end }}
{{- end }}
