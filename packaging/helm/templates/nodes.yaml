{{- $replicas := int .Values.replicas }}
{{- if not (has $replicas (list 1 3 5 7)) }}
{{- fail "replicas must be 1, 3, 5 or 7" }}
{{- end }}
{{- $next := include "redraft.shards" . | add1 | int }}
{{- if (lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-shard%d" (include "redraft.name" .) $next)).spec }}
{{- fail "Before you lower shards, remove those shards and delete their StatefulSets. See docs/operate/kubernetes.md" }}
{{- end }}
{{- $previous := include "redraft.previousReplicas" . | int }}
{{- $archive := include "redraft.archiveClaim" . }}
{{- $zoneFrom := include "redraft.zoneFrom" . }}
{{- range $shard := untilStep 1 $next 1 }}
{{- with dict "Shard" $shard "Values" $.Values "Release" $.Release }}
{{- $name := include "redraft.shardName" . }}
{{- range $id := $previous | empty | ternary list (untilStep (add1 $previous | int) (add1 $replicas | int) 1) }}
{{- $claim := printf "data-%s-%d" $name $id }}
{{- if (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim).spec }}
{{- fail (printf "Before you raise replicas, delete the claim %s, which is left from a removed member. See docs/operate/kubernetes.md" $claim) }}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
data:
  redraft.conf: | {{- include "redraft.configuration" . | nindent 4 }}
{{- if gt $replicas 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "redraft.shardSelector" . | nindent 6 }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
  {{- with .Values.statefulSetAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  serviceName: {{ include "redraft.name" . }}-nodes
  replicas: {{ $replicas }}
  # A pod's ordinal is its node id, which must not be 0.
  ordinals: {start: 1}
  # Otherwise the first pod would wait forever for a quorum.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "redraft.shardSelector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "redraft.shardSelector" . | nindent 8 }}
        {{- include "redraft.extraLabels" (merge dict (.Values.podLabels | default dict) (.Values.commonLabels | default dict)) | replace "\n" "\n        " }}
      annotations:
        # A changed configuration restarts the pods, one at a time. Only empty nodes need a changed list of members.
        checksum/configuration: {{ include "redraft.configuration" . | replace (include "redraft.members" .) "" | sha256sum }}
        kubectl.kubernetes.io/default-container: redraft
        {{- range $key, $value := .Values.podAnnotations }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
    spec:
      {{- include "redraft.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 60 }}
      {{- with include "redraft.serviceAccount" $ }}
      serviceAccountName: {{ . }}
      {{- end }}
      {{- if .Values.placement.separateMachines }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "redraft.shardSelector" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          {{- if .Values.placement.zones }}
          minDomains: {{ .Values.placement.zones }}
          whenUnsatisfiable: DoNotSchedule
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
          labelSelector:
            matchLabels: {{- include "redraft.shardSelector" . | nindent 14 }}
      initContainers:
        {{- if eq $zoneFrom "endpoints" }}
        - name: zone
          {{- include "redraft.containerSettings" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              {{- $.Files.Get "files/zone.sh" | nindent 14 }}
          env:
            - {name: SERVICE, value: {{ include "redraft.name" . }}-nodes}
            - {name: NAMESPACE, value: {{ quote .Release.Namespace }}}
            - name: MACHINE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: run, mountPath: /run/redraft}
            - {name: api-access, mountPath: /etc/redraft/api, readOnly: true}
        {{- end }}
        {{- range .Values.initContainers }}
        - {{ toJson . }}
        {{- end }}
      containers:
        - name: redraft
          {{- include "redraft.containerSettings" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              {{- $.Files.Get "files/node.sh" | nindent 14 }}
          env:
            - name: NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: MACHINE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: {name: {{ include "redraft.secret" . }}, key: password}
            - name: CLUSTER_SECRET
              valueFrom:
                secretKeyRef: {name: {{ include "redraft.secret" . }}, key: cluster-secret}
            - name: PROXY_SECRET
              valueFrom:
                secretKeyRef: {name: {{ include "redraft.secret" . }}, key: proxy-secret, optional: true}
            {{- if ne $zoneFrom "none" }}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            {{- end }}
            {{- if $archive }}
            - {name: ARCHIVING_NODES, value: {{ .Values.archive.nodes | default 2 | quote }}}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: proxy, containerPort: 6380}
            - {name: peers, containerPort: 16379}
            - {name: http, containerPort: 8379}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /run/redraft}
            - {name: tmp, mountPath: /tmp}
            - {name: configuration, mountPath: /etc/redraft/conf, readOnly: true}
            {{- if .Values.tls.existingSecret }}
            - {name: tls, mountPath: /etc/redraft/tls, readOnly: true}
            {{- end }}
            {{- if $archive }}
            - {name: archive, mountPath: /archive}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.sidecars }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - name: run
          emptyDir: {medium: Memory}
        - name: tmp
          emptyDir: {}
        - name: configuration
          configMap: {name: {{ $name }}}
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret: {secretName: {{ . }}}
        {{- end }}
        {{- with $archive }}
        - name: archive
          persistentVolumeClaim: {claimName: {{ . }}}
        {{- end }}
        {{- if eq $zoneFrom "endpoints" }}
        # Only the init container mounts this token.
        - name: api-access
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  # Kubernetes refuses any change to these templates, even a new label.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
{{- end }}
{{- end }}
