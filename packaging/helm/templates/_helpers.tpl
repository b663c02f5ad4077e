{{- define "redraft.name" -}}
{{- $name := contains "redraft" .Release.Name | ternary .Release.Name (printf "%s-redraft" .Release.Name) -}}
{{- $name | trunc 44 | trimSuffix "-" -}}
{{- end -}}

{{/* After `helm upgrade --reuse-values` from an earlier chart, every value that it did not have is missing. */}}
{{- define "redraft.shards" -}}
{{ .Values.shards | default 1 | int }}
{{- end -}}

{{/* The labels that the nodes of all shards have, and no other pod. */}}
{{- define "redraft.allNodesSelector" -}}
app.kubernetes.io/name: redraft
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* The labels of the first shard's pods. They must stay, because a StatefulSet's selector is immutable. */}}
{{- define "redraft.selector" -}}
{{ include "redraft.allNodesSelector" . }}
app.kubernetes.io/component: node
{{- end -}}

{{/* The labels of the jobs' pods, which the Services must not select. */}}
{{- define "redraft.jobLabels" -}}
app.kubernetes.io/name: redraft-admin
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- include "redraft.extraLabels" (merge dict ((.Values.jobs).podLabels | default dict) (.Values.commonLabels | default dict)) }}
{{- end -}}

{{/* The templates for one shard take the root context with the additional field Shard, which counts from 1. */}}
{{- define "redraft.shardName" -}}
{{ include "redraft.name" . }}{{ if gt .Shard 1 }}-shard{{ .Shard }}{{ end }}
{{- end -}}

{{/* The names of all StatefulSets, separated by spaces. */}}
{{- define "redraft.statefulSets" -}}
{{- range $shard := untilStep 1 (include "redraft.shards" . | add1 | int) 1 -}}
{{ if gt $shard 1 }} {{ end }}{{ include "redraft.shardName" (dict "Shard" $shard "Release" $.Release) }}
{{- end -}}
{{- end -}}

{{/* The value of `replicas` before this upgrade. It is 0 at installation, and without access to the cluster. */}}
{{- define "redraft.previousReplicas" -}}
{{- $stored := (lookup "v1" "ConfigMap" .Release.Namespace (include "redraft.name" .)).data | default dict -}}
{{- regexFindAll "=" (get $stored "redraft.conf" | regexFind "initial-cluster .*") -1 | len -}}
{{- end -}}

{{- define "redraft.shardSelector" -}}
{{- if eq .Shard 1 -}}
{{ include "redraft.selector" . }}
{{- else -}}
{{ include "redraft.allNodesSelector" . }}
app.kubernetes.io/component: node-shard{{ .Shard }}
{{- end -}}
{{- end -}}

{{- define "redraft.labels" -}}
app.kubernetes.io/name: redraft
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- include "redraft.extraLabels" .Values.commonLabels }}
{{- end -}}

{{/* Renders the user's labels, except for those that the chart's selectors depend on. */}}
{{- define "redraft.extraLabels" -}}
{{- range $key, $value := . }}
{{- if not (regexMatch "^app\\.kubernetes\\.io/(name|instance|component|managed-by)$" $key) }}
{{ quote $key }}: {{ quote $value }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "redraft.secret" -}}
{{- .Values.auth.existingSecret | default (include "redraft.name" .) -}}
{{- end -}}

{{/* The domain in which each pod has a stable name. */}}
{{- define "redraft.domain" -}}
{{ include "redraft.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "redraft.members" -}}
{{- range $id := untilStep 1 (add1 .Values.replicas | int) 1 -}}
{{ if gt $id 1 }},{{ end }}{{ $id }}={{ include "redraft.shardName" $ }}-{{ $id }}.{{ include "redraft.domain" $ }}:6379
{{- end -}}
{{- end -}}

{{- define "redraft.configuration" -}}
bind * -::*
http-port 8379
http-bind * -::*
initial-cluster {{ include "redraft.members" . }}
{{- if gt .Shard 1 }}
initial-slots none
meet {{ include "redraft.name" . }}-1.{{ include "redraft.domain" . }}:6379
{{- end }}
{{- if .Values.tls.existingSecret }}
port 0
tls-port 6379
tls-proxy-port 6380
tls-cluster yes
tls-auth-clients {{ .Values.tls.authClients }}
tls-cert-file /etc/redraft/tls/tls.crt
tls-key-file /etc/redraft/tls/tls.key
tls-ca-cert-file /etc/redraft/tls/ca.crt
tls-auto-reload-interval 60
{{- else }}
proxy-port 6380
{{- end }}
{{ .Values.configuration }}
{{- end -}}

{{/* The options with which redraft-admin connects, inside any pod of the chart. */}}
{{- define "redraft.adminOptions" -}}
{{- if .Values.tls.existingSecret -}}
--tls --cacert /etc/redraft/tls/ca.crt --cert /etc/redraft/tls/tls.crt --key /etc/redraft/tls/tls.key
{{- end -}}
{{- end -}}

{{- define "redraft.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.placement.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.placement.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end -}}

{{- define "redraft.containerSettings" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* The claim that holds the archive, or nothing without an archive. */}}
{{- define "redraft.archiveClaim" -}}
{{- if (.Values.archive).enabled -}}
{{ .Values.archive.existingClaim | default (printf "%s-archive" (include "redraft.name" .)) }}
{{- end -}}
{{- end -}}

{{- define "redraft.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backup" (include "redraft.name" .)) }}
{{- end -}}

{{/* Resolves the value zoneFrom. From 1.35, Kubernetes copies the machine's zone to a label of the pod. */}}
{{- define "redraft.zoneFrom" -}}
{{- $from := .Values.zoneFrom | default "auto" -}}
{{- ne $from "auto" | ternary $from (semverCompare ">=1.35.0-0" .Capabilities.KubeVersion.Version | ternary "label" "endpoints") -}}
{{- end -}}

{{/* The service account of the nodes' pods, or nothing for the namespace's default. */}}
{{- define "redraft.serviceAccount" -}}
{{- .Values.serviceAccountName | default (eq (include "redraft.zoneFrom" .) "endpoints" | ternary (include "redraft.name" .) "") -}}
{{- end -}}
