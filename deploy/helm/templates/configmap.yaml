apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "holdfast.labels" . }}
data:
  holdfast.toml: {{ .Values.settings | quote }}
