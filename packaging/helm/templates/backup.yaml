{{- if .Values.backup.enabled }}
{{- $name := include "redraft.name" . }}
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
      template:
        metadata:
          labels: {{- include "redraft.jobLabels" . | nindent 12 }}
        spec:
          {{- include "redraft.podSettings" . | nindent 10 }}
          restartPolicy: OnFailure
          containers:
            - name: backup
              {{- include "redraft.containerSettings" . | nindent 14 }}
              # Any node can serve a backup, so the job tries one after another.
              command:
                - sh
                - -ec
                - |
                  file=/backup/redraft-$(date -u +%Y-%m-%dT%H%M%SZ)
                  for id in $(seq {{ .Values.replicas }} -1 1); do
                    if redraft-admin -h "{{ $name }}-$id.{{ include "redraft.domain" . }}" {{ include "redraft.adminOptions" . }} backup "$file"; then break; fi
                  done
                  redraft-admin verify "$file"
                  find /backup -maxdepth 1 -name 'redraft-*' -mtime +{{ int .Values.backup.keepDays }} -exec rm -r {} +
              env:
                - name: REDISCLI_AUTH
                  valueFrom:
                    secretKeyRef: {name: {{ include "redraft.secret" . }}, key: password}
              volumeMounts:
                - {name: backup, mountPath: /backup}
                {{- if .Values.tls.existingSecret }}
                - {name: tls, mountPath: /etc/redraft/tls, readOnly: true}
                {{- end }}
          volumes:
            - name: backup
              persistentVolumeClaim: {claimName: {{ .Values.backup.existingClaim | default (printf "%s-backup" $name) }}}
            {{- with .Values.tls.existingSecret }}
            - name: tls
              secret: {secretName: {{ . }}}
            {{- end }}
{{- end }}
