{{- /* Refuses the combinations of values that the schema cannot describe in a clear message. Renders nothing. */}}
{{- $tls := .Values.tls }}
{{- $outside := .Values.outside }}
{{- $issuer := $tls.certManager.issuerRef }}
{{- /* Where this check cannot see the cluster, the Job `drain` makes it. */}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "milena.name" .) | dig "data" "server.properties" "" }}
{{- with regexFind "protocol.map=CLIENT:[A-Z_]+" $installed }}
{{- $isOn := dict "tls" (contains "SSL" .) "sasl" (contains "SASL" .) }}
{{- $lacking := list }}
{{- range include "milena.unchosenSecurity" $ | splitList "," | compact }}
{{- if not (get $isOn .) }}{{ $lacking = append $lacking (print . ".enabled") }}{{ end }}
{{- end }}
{{- with $lacking }}
{{- fail (printf "this release runs without %s, and the default would lock its clients out. Choose false to keep them working, or true when they are ready; see Security in docs/guides/kubernetes.md" (join " and " .)) }}
{{- end }}
{{- end }}

{{- if and $tls.existingSecret $issuer }}
{{- fail "tls.existingSecret and tls.certManager.issuerRef both name a certificate: remove one" }}
{{- end }}
{{- if and (or $tls.existingSecret $issuer) (not $tls.enabled) }}
{{- fail "a certificate is configured, but TLS is off: set tls.enabled=true" }}
{{- end }}
{{- if and $outside.enabled (not (and $tls.enabled .Values.sasl.enabled)) (not $outside.allowInsecure) }}
{{- fail "outside access needs tls.enabled and sasl.enabled; on a trusted network, set outside.allowInsecure=true" }}
{{- end }}
{{- if and $outside.enabled $tls.enabled (not $outside.domain) (not $tls.existingSecret) (not $tls.extraHosts) }}
{{- fail "the certificate has to name the brokers' outside addresses: set outside.domain" }}
{{- end }}
{{- if and $outside.loadBalancerSourceRanges (ne $outside.type "LoadBalancer") }}
{{- fail "outside.loadBalancerSourceRanges restricts only the type LoadBalancer" }}
{{- end }}
{{- if and $outside.enabled (eq $outside.type "NodePort") (gt (int .Values.cores) 1) }}
{{- fail "several cores need evenly spaced ports, which Kubernetes does not give a NodePort: use the type LoadBalancer" }}
{{- end }}
{{- range $label := list "name" "instance" "component" "managed-by" }}
{{- if hasKey ($.Values.commonLabels | default dict) (print "app.kubernetes.io/" $label) }}
{{- fail (printf "commonLabels: the chart sets app.kubernetes.io/%s itself" $label) }}
{{- end }}
{{- end }}

{{- $restore := .Values.restore }}
{{- $hasBucket := or .Values.bucket.url (hasKey .Values.config "milena.remote.url") }}
{{- if and (or .Values.backup.enabled $restore.enabled .Values.bucket.existingSecret) (not $hasBucket) }}
{{- fail "backup, restore and bucket.existingSecret need bucket.url" }}
{{- end }}
{{- if and $restore.point (not $restore.enabled) }}
{{- fail "restore.point needs restore.enabled" }}
{{- end }}
{{- $hasOwnKey := pick .Values.config "milena.encryption.transit.url" "milena.encryption.key.file" }}
{{- if and $restore.enabled (not .Values.credentials.existingSecret) (not $hasOwnKey) }}
{{- fail "a restore needs the old cluster's master key: name its Secret in credentials.existingSecret" }}
{{- end }}

{{- /* The certificate for clients names the brokers too, so only its CA keeps it off the internal ports. */}}
{{- with .Values.internalTls.existingSecret }}
{{- $internal := lookup "v1" "Secret" $.Release.Namespace . }}
{{- $clients := lookup "v1" "Secret" $.Release.Namespace (include "milena.tlsSecret" $) }}
{{- $authority := dig "data" "ca.crt" "" $internal }}
{{- $isSameAuthority := and $authority (eq $authority (dig "data" "ca.crt" "" $clients)) }}
{{- $isSameIssuer := and $issuer (eq (dig "metadata" "annotations" "cert-manager.io/issuer-name" "" $internal) (toString $issuer.name)) }}
{{- if and $tls.enabled (or (eq . (include "milena.tlsSecret" $)) $isSameAuthority $isSameIssuer) }}
{{- fail "internalTls.existingSecret shares its CA or issuer with the certificate for clients, which would then control the cluster: give it a CA of its own" }}
{{- end }}
{{- end }}
