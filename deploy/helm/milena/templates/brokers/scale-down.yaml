{{- /*
Two Jobs around each upgrade and rollback: `drain` empties the brokers that will stop, and `unregister` removes them from
the metadata afterwards. They find out at run time whether any broker leaves, because neither a rollback nor a GitOps tool
renders the chart with `lookup`. For the same reason, `drain` refuses a release on a separate etcd, and a default that
would lock the clients out.
*/}}
{{- $name := include "milena.name" . }}

{{- /* Takes (list $ SUFFIX EVENTS WEIGHT). A Job that has failed stays, for its log. */}}
{{- define "milena.hookMetadata" -}}
{{ include "milena.metadata" (list (first .) "hook" (index . 1)) }}
annotations:
  helm.sh/hook: {{ index . 2 }}
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- /* The account is a hook too, because Argo CD runs pre-upgrade hooks before its first installation as well. */}}
{{- $account := include "milena.hookMetadata" (list . "-drain" "pre-upgrade,pre-rollback" -1) -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- $account | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $account | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $account | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-drain }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-drain, namespace: {{ .Release.Namespace | quote }} }

{{- range $verb, $events := dict "drain" "pre-upgrade,pre-rollback" "unregister" "post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "milena.hookMetadata" (list $ (print "-" $verb) $events 0) | nindent 2 }}
spec:
  backoffLimit: 1
  template:
    metadata: {{- include "milena.jobPodMetadata" (list $ "hook") | nindent 6 }}
    spec:
      {{- include "milena.podSettings" $ | nindent 6 }}
      restartPolicy: Never
      serviceAccountName: {{ $name }}{{ if eq $verb "drain" }}-drain{{ end }}
      containers:
        - name: {{ $verb }}
          {{- include "milena.container" $ | nindent 10 }}
          {{- include "milena.commandResources" $ | nindent 10 }}
          args:
            - milena
            - kubernetes
            - {{ $verb }}
            - --stateful-set={{ $name }}
            - --replicas={{ $.Values.replicas }}
            - --throttle={{ $.Values.scaleDown.throttle }}
            {{- if eq $verb "drain" }}
            - --voters
            {{- end }}
            {{- if and (eq $verb "drain") (include "milena.unchosenSecurity" $) }}
            - --unchosen={{ include "milena.unchosenSecurity" $ }}
            {{- end }}
          env:
            - { name: MILENA_BOOTSTRAP, value: {{ include "milena.firstBrokers" (list $ 9091) | quote }} }
            {{- include "milena.commandVariables" $ | nindent 12 }}
          volumeMounts:
            - { name: internal, mountPath: /etc/milena/internal, readOnly: true }
      volumes:
        - name: internal
          {{- if eq $verb "drain" }}
          secret: { secretName: {{ include "milena.internalSecret" $ | quote }}, defaultMode: 0440, optional: true }
          {{- else }}
          secret: {{ include "milena.secretVolume" (list $ (include "milena.internalSecret" $)) }}
          {{- end }}
{{- end }}
