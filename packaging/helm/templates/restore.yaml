{{- with (.Values.restore).from }}
{{- $claims := dict }}
{{- if regexMatch "^/backup(/|$)" . }}
{{- $_ := set $claims "backup" (include "redraft.backupClaim" $) }}
{{- else if regexMatch "^/archive(/|$)" . }}
{{- $_ := include "redraft.archiveClaim" $ | required "A restore from /archive needs archive.enabled" | set $claims "archive" }}
{{- end }}
{{- $env := list (dict "name" "SOURCE" "value" .) (dict "name" "TO_TIME" "value" ($.Values.restore.toTime | default ""))
                 (dict "name" "SHARD" "value" (int $.Values.restore.shard | toString))
                 (dict "name" "OPTIONS" "value" ($.Values.restore.options | default "")) }}
{{- $pod := include "redraft.jobPod" (dict "Root" $ "Script" "restore" "Env" $env "Claims" $claims "RestartPolicy" "Never") }}
apiVersion: batch/v1
kind: Job
metadata:
  # Each revision gets a job of its own, so that repeating the upgrade repeats a restore that has failed.
  name: {{ include "redraft.name" $ }}-restore-{{ printf "%s%d" $pod $.Release.Revision | sha256sum | trunc 8 }}
  labels: {{- include "redraft.labels" $ | nindent 4 }}
spec:
  backoffLimit: 2
  template: {{- $pod | nindent 4 }}
{{- end }}
