{{- $name := include "milena.name" . }}
{{- $selector := include "milena.selector" (list . "broker") }}
{{- $outside := .Values.outside }}
{{- $restore := .Values.restore }}
{{- $recoveryId := .Values.recovery.id }}
{{- $asksKubernetes := or (eq .Values.rack.source "node") $outside.enabled }}
{{- /* Each of these Secrets is mounted in the folder of its key under /etc/milena. */}}
{{- $secrets := dict "credentials" (include "milena.credentialsSecret" .) "internal" (include "milena.internalSecret" .) }}
{{- if .Values.tls.enabled }}{{ $_ := set $secrets "tls" (include "milena.tlsSecret" .) }}{{ end }}
{{- with .Values.bucket.existingSecret }}{{ $_ := set $secrets "bucket" . }}{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "milena.metadata" (list . "broker" "") | nindent 2 }}
  annotations:
    milena/scale-guard: {{ include "milena.hasScaleGuard" . | quote }}
data:
  server.properties: | {{- include "milena.properties" . | trim | nindent 4 }}
  {{- with .Values.declare }}
  {{- /* Helm would print a large number with an exponent, which JSON does not. */}}
  resources.yaml: {{ kindIs "string" . | ternary . (toPrettyJson .) | toJson }}
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "milena.metadata" (list . "broker" "") | nindent 2 }}
  # With this, the hook of a revision from before a move to voters refuses a `helm rollback` to that revision.
  annotations: { milena/metadata: voters }
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-brokers
  # No broker of a new cluster is ready before three have started. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  # The claims outlive their pods and the release.
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
  template:
    metadata:
      labels: {{- include "milena.labels" (list . "broker" .Values.podLabels) | nindent 8 }}
      annotations:
        checksum/config: {{ include "milena.properties" . | sha256sum | quote }}
        {{- with .Values.declare }}
        checksum/declare: {{ toJson . | sha256sum | quote }}
        {{- end }}
        {{- if $outside.enabled }}
        checksum/outside: {{ print $outside.type $outside.port | sha256sum | quote }}
        {{- end }}
        kubectl.kubernetes.io/default-container: milena
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "milena.podSettings" . | nindent 6 }}
      topologySpreadConstraints:
        {{- range $key := list .Values.rack.label "kubernetes.io/hostname" | uniq }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $.Values.spread.required | ternary "DoNotSchedule" "ScheduleAnyway" }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
        {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      serviceAccountName: {{ $name }}
      # Only the init container gets a token.
      automountServiceAccountToken: false
      # The wait of the preStop hook, and a minute to hand over leaderships and close the logs.
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 60 }}
      {{- if or $asksKubernetes $restore.enabled $recoveryId }}
      initContainers:
      {{- end }}
      {{- with $recoveryId }}
        # The folder that is set aside also notes that this was done, so later starts keep the new quorum.
        - name: set-quorum-aside
          {{- include "milena.container" $ | nindent 10 }}
          {{- include "milena.commandResources" $ | nindent 10 }}
          command: [sh, -ec, 'if [ -e "$1" ]; then exit; elif [ -e "$0" ]; then mv "$0" "$1"; else mkdir "$1"; fi']
          args:
            - /var/lib/milena/data/milena-quorum
            - /var/lib/milena/quorum-before-{{ toJson . | trimAll "\"" }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/milena }
      {{- end }}
      {{- if $restore.enabled }}
        # Pod 0 begins a restore, and the other voters wait for it by themselves. Further pods wait here, unless they
        # have data, so that they can restart while pod 0 is down.
        - name: await-restore
          {{- include "milena.container" . | nindent 10 }}
          {{- include "milena.commandResources" . | nindent 10 }}
          command:
            - node
            - --input-type=module
            - --eval
            - |
              import { existsSync } from 'node:fs'
              import { setTimeout } from 'node:timers/promises'
              const [pod, file, url] = process.argv.slice(1)
              while (!/-[012]$/.test(pod) && !existsSync(file)) {
                const response = await fetch(url, { method: 'HEAD', signal: AbortSignal.timeout(10000) }).catch((error) => error)
                if (response.ok) break
                console.log('waiting for pod 0 to restore the cluster:', response.status ?? response.cause?.code ?? response.name)
                await setTimeout(5000)
              }
          args:
            - $(POD_NAME)
            - /var/lib/milena/data/meta.properties
            - http://{{ $name }}-0.{{ include "milena.brokerDomain" . }}:9644/readyz
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/milena, readOnly: true }
      {{- end }}
      {{- if $asksKubernetes }}
        - name: placement
          {{- include "milena.container" . | nindent 10 }}
          {{- include "milena.commandResources" . | nindent 10 }}
          args:
            - milena
            - kubernetes
            - placement
            - /etc/milena/pod/placement.properties
            - --node=$(POD_NODE)
            {{- if eq .Values.rack.source "node" }}
            - --rack-label={{ .Values.rack.label }}
            {{- end }}
            {{- if $outside.enabled }}
            - --outside-service=$(POD_NAME)-outside
            {{- with $outside.domain }}
            - --outside-host=$(POD_NAME).{{ . }}
            {{- end }}
            {{- end }}
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          volumeMounts:
            - { name: pod, mountPath: /etc/milena/pod }
            - { name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
      {{- end }}
      containers:
        - name: milena
          {{- include "milena.container" . | nindent 10 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          args:
            - serve
            - --config
            - /etc/milena/config/server.properties
            {{- if .Values.declare }}
            - milena.resources.file=/etc/milena/config/resources.yaml
            {{- end }}
            {{- if .Values.backup.enabled }}
            - milena.backup.enable=true
            {{- end }}
            {{- if $restore.enabled }}
            - milena.remote.restore=true
            - milena.remote.restore.nodes={{ .Values.replicas }}
            {{- end }}
            {{- with $restore.point }}
            - milena.remote.restore.point={{ toJson . | trimAll "\"" }}
            {{- end }}
            {{- if include "milena.checksNames" . }}
            - milena.node.certificate.host={{ $name }}-0.{{ include "milena.brokerDomain" . }}
            {{- end }}
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            {{- /* The root is read-only, and a pod does not start without its volume. */}}
            - { name: XDG_STATE_HOME, value: /var/lib/milena/.state }
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            {{- if eq .Values.rack.source "pod" }}
            - name: POD_RACK
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ .Values.rack.label }}']" } }
            {{- end }}
            - { name: MILENA_BOOTSTRAP, value: "$(POD_NAME).{{ include "milena.brokerDomain" . }}:9091" }
            {{- include "milena.commandVariables" . | nindent 12 }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - { name: internal, containerPort: 9091 }
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            {{- if $outside.enabled }}
            - { name: outside, containerPort: 9094 }
            {{- end }}
            {{- if .Values.console.enabled }}
            - { name: console, containerPort: 9292 }
            {{- end }}
            {{- if .Values.registry.enabled }}
            - { name: registry, containerPort: 8081 }
            {{- end }}
            - { name: metrics, containerPort: 9644 }
          # A pod is not ready, and a rolling update does not go on, until its replicas have caught up. As a readiness
          # probe, this check could take all brokers out of the Service when each lags a little. The limit is a week,
          # because a restart does not speed up the copying of a large volume, or the download of a restore.
          startupProbe:
            httpGet: { path: /in-sync, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 302400
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 10
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            timeoutSeconds: 30
          lifecycle:
            # A StatefulSet stops the pod that it updates even while another pod is down.
            preStop:
              exec:
                command: [sh, -c, 'exec milena cluster can-stop "$POD_INDEX" --wait {{ int .Values.stopWaitSeconds }}s']
          volumeMounts:
            - { name: data, mountPath: /var/lib/milena }
            - { name: config, mountPath: /etc/milena/config, readOnly: true }
            {{- if $asksKubernetes }}
            - { name: pod, mountPath: /etc/milena/pod, readOnly: true }
            {{- end }}
            {{- range $folder, $_ := $secrets }}
            - { name: {{ $folder }}, mountPath: /etc/milena/{{ $folder }}, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        {{- range $folder, $secret := $secrets }}
        - { name: {{ $folder }}, secret: {{ include "milena.secretVolume" (list $ $secret) }} }
        {{- end }}
        {{- if $asksKubernetes }}
        - { name: pod, emptyDir: { sizeLimit: 1Mi } }
        - name: token
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
              - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "milena.metadata" (list . "broker" "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}
