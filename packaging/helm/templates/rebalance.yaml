{{- $shards := include "redraft.shards" . | int }}
{{- if and (gt $shards 1) (not (.Values.restore).from) }}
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
  template: {{- include "redraft.jobPod" (dict "Root" . "Script" "rebalance") | nindent 4 }}
{{- end }}
