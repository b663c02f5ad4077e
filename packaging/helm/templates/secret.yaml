{{- if not .Values.auth.existingSecret }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace (include "redraft.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "redraft.name" . }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their data opens only with this password.
    helm.sh/resource-policy: keep
data:
  {{- range $key, $value := dict "password" .Values.auth.password "cluster-secret" .Values.auth.clusterSecret "proxy-secret" .Values.auth.proxySecret }}
  {{- $given := $value | default "" | b64enc }}
  {{- if and $given (get $stored $key) (ne $given (get $stored $key)) }}
  {{- fail (printf "The %s cannot be changed with helm upgrade. See docs/operate/kubernetes.md" $key) }}
  {{- end }}
  {{ $key }}: {{ $given | default (get $stored $key) | default (randAlphaNum 48 | b64enc) | quote }}
  {{- end }}
{{- end }}
