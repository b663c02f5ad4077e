{{/*
The pod template of a job. It takes a dictionary:
  Root           the root context
  Script         the script in files/jobs, which runs after files/jobs/common.sh
  Env            further variables, as a list
  Claims         the claims to mount, by the name of their folder in /
  RestartPolicy  the default is OnFailure
  MayRunFirst    true if the job may run before the release's Secrets exist
*/}}
{{- define "redraft.jobPod" -}}
{{- $job := . -}}
{{- with .Root -}}
{{- $settings := .Values.jobs | default dict -}}
metadata:
  labels: {{- include "redraft.jobLabels" . | nindent 4 }}
    app.kubernetes.io/component: {{ $job.Script }}
  {{- with $settings.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- include "redraft.podSettings" . | nindent 2 }}
  restartPolicy: {{ $job.RestartPolicy | default "OnFailure" }}
  containers:
    - name: {{ $job.Script }}
      {{- include "redraft.containerSettings" . | nindent 6 }}
      command:
        - sh
        - -ec
        - |
          {{- .Files.Get "files/jobs/common.sh" | nindent 10 }}
          {{- .Files.Get (printf "files/jobs/%s.sh" $job.Script) | nindent 10 }}
      env:
        - name: REDISCLI_AUTH
          valueFrom:
            secretKeyRef: {name: {{ include "redraft.secret" . }}, key: password, optional: {{ $job.MayRunFirst | default false }}}
        - {name: STATEFUL_SETS, value: {{ include "redraft.statefulSets" . | quote }}}
        - {name: REPLICAS, value: {{ quote .Values.replicas }}}
        - {name: DOMAIN, value: {{ include "redraft.domain" . | quote }}}
        - {name: CONNECTION_OPTIONS, value: {{ include "redraft.adminOptions" . | quote }}}
        {{- range concat ($job.Env | default list) ($settings.extraEnv | default list) }}
        - {{ toJson . }}
        {{- end }}
      resources: {{ $settings.resources | default dict | toJson }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        {{- if .Values.tls.existingSecret }}
        - {name: tls, mountPath: /etc/redraft/tls, readOnly: true}
        {{- end }}
        {{- range $folder, $_ := $job.Claims }}
        - {name: {{ $folder }}, mountPath: /{{ $folder }}}
        {{- end }}
        {{- range $settings.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - name: tmp
      emptyDir: {}
    {{- with .Values.tls.existingSecret }}
    - name: tls
      secret: {secretName: {{ . }}, optional: {{ $job.MayRunFirst | default false }}}
    {{- end }}
    {{- range $folder, $claim := $job.Claims }}
    - name: {{ $folder }}
      persistentVolumeClaim: {claimName: {{ $claim }}}
    {{- end }}
    {{- range $settings.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end -}}
{{- end -}}
