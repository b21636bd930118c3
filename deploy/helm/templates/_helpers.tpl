{{- define "holdfast.labels" -}}
{app.kubernetes.io/name: holdfast, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{/* The domain of the pods' host names. */}}
{{- define "holdfast.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}
