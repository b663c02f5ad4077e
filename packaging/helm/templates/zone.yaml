{{- if eq (include "redraft.zoneFrom" .) "endpoints" }}
{{- $name := include "redraft.name" . }}
{{- if not .Values.serviceAccountName }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- with (lookup "v1" "ServiceAccount" .Release.Namespace "default").imagePullSecrets }}
# The pods would have these under the namespace's default account.
imagePullSecrets: {{ toJson . }}
{{- end }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-zone
  labels: {{- include "redraft.labels" . | nindent 4 }}
rules:
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-zone
  labels: {{- include "redraft.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-zone}
subjects:
  - {kind: ServiceAccount, name: {{ include "redraft.serviceAccount" . }}, namespace: {{ .Release.Namespace }}}
{{- end }}
