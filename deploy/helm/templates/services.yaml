# Clients connect here first.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "holdfast.labels" . }}
spec:
  selector: {{ include "holdfast.labels" . }}
  ports:
    - {name: http, port: 7070, appProtocol: tcp}
    {{- range $name, $port := .Values.ports }}
    {{- if $port }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
    {{- end }}
---
# Gives each pod a host name. The nodes need these names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{ include "holdfast.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "holdfast.labels" . }}
  ports:
    - {name: node, port: 7071}
