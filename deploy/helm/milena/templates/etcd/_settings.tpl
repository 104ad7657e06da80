{{/* As YAML, the configuration that all of etcd's members share. Their init container adds the rest. */}}
{{- define "milena.etcdSettings" -}}
data-dir: /var/lib/etcd/data
{{- if include "milena.checksNames" . }}
# With allowed-hostname, the JSON gateway fails its own TLS handshake with the gRPC server. A socket needs none.
listen-client-urls: unix:///run/etcd/grpc
listen-client-http-urls: https://0.0.0.0:2379
{{- else }}
listen-client-urls: https://0.0.0.0:2379
{{- end }}
listen-peer-urls: https://0.0.0.0:2380
listen-metrics-urls: http://0.0.0.0:2381
enable-grpc-gateway: true
auto-compaction-mode: periodic
auto-compaction-retention: 1h
{{- range $side := list "client" "peer" }}
{{ $side }}-transport-security:
  cert-file: /etc/milena/internal/tls.crt
  key-file: /etc/milena/internal/tls.key
  trusted-ca-file: /etc/milena/internal/ca.crt
  client-cert-auth: true
  {{- if include "milena.checksNames" $ }}
  # Brokers and members share the one certificate that has this name, whatever else its CA signs.
  allowed-hostname: [{{ include "milena.etcdHosts" $ | splitList "," | first | quote }}]
  {{- end }}
{{- end }}
  # Otherwise etcd looks a peer's address up in DNS, which lags after a restart.
  skip-client-san-verification: true
{{- end }}
