{{- /*
The pods run with `bootstrap no`, so only this job founds a shard. It is an ordinary job, because `helm install --wait`
would run a hook only after the pods are ready. A shard is new if its ConfigMap does not exist yet, or if the job that
was made for it has not finished.
*/}}
{{- $name := include "redraft.name" . }}
{{- $unfinished := list }}
{{- $first := (lookup "v1" "ConfigMap" .Release.Namespace $name).metadata }}
{{- if $first }}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
{{- if and (hasPrefix (printf "%s-bootstrap-" $name) .metadata.name) (not (.status).succeeded) }}
{{- $unfinished = get (.metadata.annotations | default dict) "redraft/new-stateful-sets" | splitList " " | concat $unfinished }}
{{- end }}
{{- end }}
{{- end }}
{{- $new := list }}
{{- $founded := list }}
{{- range include "redraft.statefulSets" . | splitList " " }}
{{- if or (has . $unfinished) (not (lookup "v1" "ConfigMap" $.Release.Namespace .).metadata) }}
{{- $new = append $new . }}
{{- else }}
{{- $founded = append $founded . }}
{{- end }}
{{- end }}
{{- if $first }}
---
# A rollback keeps this record, so that the job of an earlier revision founds nothing again. It is deleted with its owner.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-founded
  labels: {{- include "redraft.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
  ownerReferences:
    - {apiVersion: v1, kind: ConfigMap, name: {{ $name }}, uid: {{ $first.uid }}}
data:
  stateful-sets: {{ join " " $founded | quote }}
{{- end }}
{{- if eq (toString .Values.bootstrap) "false" }}
{{- $new = without $new $name }}
{{- end }}
{{- $restoresAll := and (.Values.restore).from (not (.Values.restore).shard) }}
{{- if and $new (not $restoresAll) }}
{{- $record := dict "configMapKeyRef" (dict "name" (printf "%s-founded" $name) "key" "stateful-sets" "optional" true) }}
{{- $env := list (dict "name" "NEW" "value" (join " " $new)) (dict "name" "FOUNDED" "valueFrom" $record) }}
{{- $pod := include "redraft.jobPod" (dict "Root" . "Script" "bootstrap" "Env" $env) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A job's pod cannot be changed, so another pod needs another name.
  name: {{ $name }}-bootstrap-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
  annotations:
    redraft/new-stateful-sets: {{ join " " $new | quote }}
spec:
  backoffLimit: 100
  template: {{- $pod | nindent 4 }}
{{- end }}
