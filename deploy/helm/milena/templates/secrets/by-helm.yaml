{{- /*
Generated secrets are read back from the cluster at each upgrade. They outlive the release, as the volumes that depend on
them do. They are immutable, so that no mistake replaces them.
*/}}

{{- /* Takes (list $ SUFFIX TEMPLATE). The template renders the data, and is used only if the Secret does not exist. */}}
{{- define "milena.secretData" -}}
{{- $root := first . -}}
{{- $found := lookup "v1" "Secret" $root.Release.Namespace (print (include "milena.name" $root) (index . 1)) -}}
{{- if $found.data }}{{ toYaml $found.data }}{{ else }}{{ include (last .) $root }}{{ end -}}
{{- end }}

{{- /* Takes (list $ SUFFIX DATA). */}}
{{- define "milena.keptSecret" }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "milena.metadata" (list (first .) "broker" (index . 1)) | nindent 2 }}
  annotations: { helm.sh/resource-policy: keep }
immutable: true
data: {{- last . | nindent 2 }}
{{- end }}

{{- define "milena.newCredentials" -}}
admin-password: {{ randAlphaNum 32 | b64enc }}
master-key: {{ randBytes 32 | b64enc }}
{{- end }}

{{- /* The CA's key is discarded, so that no further certificate can be issued. An expiry would only stop the cluster. */}}
{{- define "milena.newInternalTls" -}}
{{- $ca := genCAWithKey "Milena internal CA" 36500 (genPrivateKey "ecdsa") -}}
{{- $hosts := list (print "*." (include "milena.brokerDomain" .)) -}}
{{- $own := genSignedCertWithKey "milena-node" nil $hosts 36500 $ca (genPrivateKey "ecdsa") -}}
ca.crt: {{ b64enc $ca.Cert }}
tls.crt: {{ b64enc $own.Cert }}
tls.key: {{ b64enc $own.Key }}
{{- end }}

{{- define "milena.newAuthority" -}}
{{- $ca := genCA (printf "Milena CA of %s" (include "milena.name" .) | trunc 64) 3650 -}}
ca.crt: {{ b64enc $ca.Cert }}
ca.key: {{ b64enc $ca.Key }}
{{- end }}

{{- $generated := include "milena.generatedSecrets" . | fromYaml }}
{{- if and $generated (include "milena.seesCluster" .) }}

{{- if $generated.credentials }}
{{- $data := include "milena.secretData" (list . "-credentials" "milena.newCredentials") }}
{{- include "milena.keptSecret" (list . "-credentials" $data) }}
{{- end }}

{{- if get $generated "internal-tls" }}
{{- $data := include "milena.secretData" (list . "-internal-tls" "milena.newInternalTls") }}
{{- include "milena.keptSecret" (list . "-internal-tls" $data) }}
{{- end }}

{{- if $generated.tls }}
{{- $data := include "milena.secretData" (list . "-ca" "milena.newAuthority") }}
{{- include "milena.keptSecret" (list . "-ca" $data) }}
{{- $ca := fromYaml $data }}
{{- $hosts := append (include "milena.clientHosts" . | splitList ",") "localhost" }}
{{- $checksum := print $hosts (get $ca "ca.crt") | sha256sum }}
{{- $found := lookup "v1" "Secret" .Release.Namespace (include "milena.tlsSecret" .) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "milena.metadata" (list . "broker" "-tls") | nindent 2 }}
  # The certificate is issued again when its names or its CA change.
  annotations: { checksum/certificate: {{ quote $checksum }} }
{{- /* A type cannot change, and a Secret that the Job has filled is Opaque. */}}
type: {{ $found.type | default "kubernetes.io/tls" }}
data:
  {{- if eq (dig "metadata" "annotations" "checksum/certificate" "" $found) $checksum }}
  {{- toYaml $found.data | nindent 2 }}
  {{- else }}
  {{- $signer := buildCustomCert (get $ca "ca.crt") (get $ca "ca.key") }}
  {{- $own := genSignedCert (include "milena.name" .) (list "127.0.0.1") $hosts 3650 $signer }}
  ca.crt: {{ get $ca "ca.crt" }}
  tls.crt: {{ b64enc $own.Cert }}
  tls.key: {{ b64enc $own.Key }}
  {{- end }}
{{- end }}
{{- end }}
