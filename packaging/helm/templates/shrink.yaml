{{- $previous := include "redraft.previousReplicas" . | int }}
{{- $shrinks := gt $previous (int .Values.replicas) }}
# Removes members before their pods are deleted. Only an upgrade with access to the cluster knows whether replicas is
# lowered. In a rollback and under Argo CD, the job finds that out itself.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "redraft.name" . }}-shrink
  labels: {{- include "redraft.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ if or $shrinks (not $previous) }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  # For those who apply the output of `helm template` with its hooks: a job cannot be changed while it exists.
  ttlSecondsAfterFinished: 300
  {{- $env := list (dict "name" "SHRINKS" "value" ($shrinks | ternary "yes" "")) }}
  template: {{- include "redraft.jobPod" (dict "Root" . "Script" "shrink" "Env" $env "RestartPolicy" "Never" "MayRunFirst" true) | nindent 4 }}
