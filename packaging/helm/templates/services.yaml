# The one address for clients: the proxy port of any ready node.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "redraft.name" . }}
  labels: {{- include "redraft.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "redraft.allNodesSelector" . | nindent 4 }}
  ports:
    - {name: redis, port: {{ .Values.service.port }}, targetPort: proxy}
---
# Gives each pod a stable name. Nodes must find each other before they are ready, because readiness needs a leader
# and, in a new shard, contact with the first shard.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "redraft.name" . }}-nodes
  labels: {{- include "redraft.labels" . | nindent 4 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "redraft.allNodesSelector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: peers, port: 16379, targetPort: peers}
    - {name: http, port: 8379, targetPort: http}
