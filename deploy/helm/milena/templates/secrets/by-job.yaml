{{- /*
Without a cluster, as under Argo CD, the generated Secrets are rendered without data, which applying them leaves alone.
They stay in the manifest so that no tool prunes them, and so that the Job needs no right to create Secrets.

The Job is no hook, because not every tool runs hooks. Its name follows its pod, which Kubernetes does not let change.
*/}}

{{- define "milena.secretsPod" -}}
{{- $name := include "milena.name" . -}}
{{- $generated := include "milena.generatedSecrets" . | fromYaml -}}
metadata: {{- include "milena.jobPodMetadata" (list . "secrets") | nindent 2 }}
spec:
  {{- include "milena.podSettings" . | nindent 2 }}
  restartPolicy: Never
  serviceAccountName: {{ $name }}-secrets
  containers:
    - name: secrets
      {{- include "milena.container" . | nindent 6 }}
      {{- include "milena.commandResources" . | nindent 6 }}
      args:
        - milena
        - kubernetes
        - secrets
        - {{ $name }}
        {{- if $generated.credentials }}
        - --credentials
        {{- end }}
        {{- if get $generated "internal-tls" }}
        - --internal-hosts=*.{{ include "milena.brokerDomain" . }}
        {{- end }}
        {{- if $generated.tls }}
        - {{ printf "--client-hosts=%s,localhost,127.0.0.1" (include "milena.clientHosts" .) | quote }}
        {{- end }}
{{- end }}

{{- $generated := include "milena.generatedSecrets" . | fromYaml }}
{{- if and $generated (not (include "milena.seesCluster" .)) }}
{{- $name := include "milena.name" . }}
{{- $secrets := list }}
{{- range $suffix, $_ := $generated }}
{{- $secrets = append $secrets (print $name "-" $suffix) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "milena.metadata" (list $ "broker" (print "-" $suffix)) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end }}

{{- $account := include "milena.metadata" (list . "secrets" "-secrets") }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- $account | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $account | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $account | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secrets }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-secrets, namespace: {{ .Release.Namespace | quote }} }

{{- $pod := include "milena.secretsPod" . }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "milena.metadata" (list . "secrets" (print "-secrets-" (sha256sum $pod | trunc 8))) | nindent 2 }}
spec:
  template: {{- $pod | nindent 4 }}
{{- end }}
