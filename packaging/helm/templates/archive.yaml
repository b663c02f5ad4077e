{{- if and (.Values.archive).enabled (not (.Values.archive).existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "redraft.archiveClaim" . }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteMany]
  {{- with .Values.archive.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.archive.size | default "100Gi" }}}
{{- end }}
