{{- $replicas := int .Values.replicas }}
{{- if not (has $replicas (list 1 3 5 7)) }}
{{- fail "replicas must be 1, 3, 5 or 7" }}
{{- end }}
{{- $next := include "redraft.shards" . | add1 | int }}
{{- if (lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-shard%d" (include "redraft.name" .) $next)).spec }}
{{- fail "Before you lower shards, remove those shards and delete their StatefulSets. See docs/operate/kubernetes.md" }}
{{- end }}
{{- range $shard := untilStep 1 $next 1 }}
{{- with dict "Shard" $shard "Values" $.Values "Release" $.Release }}
{{- $name := include "redraft.shardName" . }}
{{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec }}
{{- if and .replicas (ne (int .replicas) $replicas) }}
{{- fail "replicas cannot be changed, because the members are recorded in the Raft log" }}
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
      annotations:
        # A changed configuration restarts the pods, one at a time.
        checksum/configuration: {{ include "redraft.configuration" . | sha256sum }}
    spec:
      {{- include "redraft.podSettings" . | nindent 6 }}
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
      containers:
        - name: redraft
          {{- include "redraft.containerSettings" . | nindent 10 }}
          # The shell writes the secrets to a file in memory, so that they do not show in the list of processes.
          command:
            - sh
            - -ec
            - |
              quoted() { printf %s "$1" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g'; }
              umask 0077
              printf 'include %s\nnode-id %s\nrequirepass "%s"\ncluster-secret "%s"\n' /etc/redraft/conf/redraft.conf \
                "$NODE_ID" "$(quoted "$REDISCLI_AUTH")" "$(quoted "$CLUSTER_SECRET")" >/run/redraft/redraft.conf
              # An image from before shards does not know machine-name.
              case $(redraft-server --help) in *machine-name*) set -- --machine-name "$MACHINE_NAME" ;; esac
              exec redraft-server /run/redraft/redraft.conf --dir /data "$@"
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
