{{- if .Values.backup.enabled }}
{{- $name := include "redraft.name" . }}
{{- $claims := dict "backup" (include "redraft.backupClaim" .) }}
{{- if not .Values.backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backup
  labels: {{- include "redraft.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.backup.size }}}
---
{{- if ne "Bound" ((lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "%s-backup" $name)).status | default dict | dig "phase" "") }}
{{- $pod := include "redraft.jobPod" (dict "Root" . "Script" "claim" "Claims" $claims) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-claim-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
---
{{- end }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "redraft.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- $env := list (dict "name" "KEEP_DAYS" "value" (int .Values.backup.keepDays | toString)) }}
      template: {{- include "redraft.jobPod" (dict "Root" . "Script" "backup" "Env" $env "Claims" $claims) | nindent 8 }}
{{- end }}
