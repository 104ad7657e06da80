{{- if include "milena.hasBundledEtcd" . }}
{{- $name := printf "%s-etcd" (include "milena.name" .) }}
{{- $metadata := include "milena.metadata" (list . "etcd" "-etcd") }}
{{- $selector := include "milena.selector" (list . "etcd") }}
{{- $settings := include "milena.etcdSettings" . | fromYaml | toPrettyJson -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- $metadata | nindent 2 }}
data:
  settings.json: | {{- $settings | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata: {{- $metadata | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $selector | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- $metadata | nindent 2 }}
spec:
  replicas: {{ .Values.etcd.replicas }}
  serviceName: {{ $name }}
  # The first member founds the cluster only when it has heard from all others that their volumes are empty.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  {{- include "milena.claims" .Values.etcd.storage | nindent 2 }}
  template:
    metadata:
      labels: {{- include "milena.labels" (list . "etcd" .Values.etcd.podLabels) | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $settings | quote }}
        kubectl.kubernetes.io/default-container: etcd
        {{- with .Values.etcd.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "milena.podSettings" . | nindent 6 }}
      {{- include "milena.spread" (list . "etcd") | nindent 6 }}
      automountServiceAccountToken: false
      initContainers:
        - name: membership
          {{- include "milena.container" .Values.image | nindent 10 }}
          {{- include "milena.commandResources" . | nindent 10 }}
          args:
            - milena
            - kubernetes
            - etcd-member
            - /etc/etcd/etcd.json
            - --settings=/etc/milena/etcd/settings.json
            - --hosts={{ include "milena.etcdHosts" . }}
            - --name=$(POD_NAME)
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd, readOnly: true }
            - { name: config, mountPath: /etc/etcd }
            - { name: settings, mountPath: /etc/milena/etcd, readOnly: true }
            - { name: internal, mountPath: /etc/milena/internal, readOnly: true }
      containers:
        - name: etcd
          {{- include "milena.container" .Values.etcd.image | nindent 10 }}
          resources: {{- toYaml .Values.etcd.resources | nindent 12 }}
          command: [/usr/local/bin/etcd, --config-file=/etc/etcd/etcd.json]
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # This takes a linearizable read, so a member is ready only when it has caught up with a quorum.
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 10
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            timeoutSeconds: 15
            failureThreshold: 12
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            - { name: socket, mountPath: /run/etcd }
            - { name: config, mountPath: /etc/etcd, readOnly: true }
            - { name: internal, mountPath: /etc/milena/internal, readOnly: true }
      volumes:
        - { name: socket, emptyDir: { sizeLimit: 1Mi } }
        - { name: config, emptyDir: { sizeLimit: 1Mi } }
        - { name: settings, configMap: { name: {{ $name }} } }
        - { name: internal, secret: {{ include "milena.secretVolume" (list . (include "milena.internalSecret" .)) }} }
---
{{ include "milena.disruptionBudget" (list . "etcd" "-etcd") }}
{{- end }}
