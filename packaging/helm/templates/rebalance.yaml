{{- $shards := include "redraft.shards" . | int }}
{{- if gt $shards 1 }}
{{- $name := include "redraft.name" . }}
# The first shard starts with all slots. This job divides them once the other shards have joined.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-rebalance
  labels: {{- include "redraft.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    metadata:
      labels: {{- include "redraft.jobLabels" . | nindent 8 }}
    spec:
      {{- include "redraft.podSettings" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: rebalance
          {{- include "redraft.containerSettings" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              admin() { redraft-admin -h "{{ $name }}-1.{{ include "redraft.domain" . }}" {{ include "redraft.adminOptions" . }} "$@"; }
              until [ "$(admin shard list | grep -c '^[0-9]')" -ge {{ $shards }} ]; do sleep 1; done
              admin shard rebalance
          env:
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: {name: {{ include "redraft.secret" . }}, key: password}
      {{- with .Values.tls.existingSecret }}
          volumeMounts:
            - {name: tls, mountPath: /etc/redraft/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: {{ . }}}
      {{- end }}
{{- end }}
