{{/* Short enough for the labels that a StatefulSet derives from it. */}}
{{- define "odradek.name" -}}
{{- if gt (len .Release.Name) 48 }}{{ fail "the release's name can have at most 48 characters" }}{{ end -}}
{{ .Release.Name }}
{{- end }}

{{- define "odradek.domain" -}}
{{ include "odradek.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "odradek.selector" -}}
app.kubernetes.io/name: odradek
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "odradek.labels" -}}
{{ include "odradek.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* What must stay as it was installed, because the data depends on it. */}}
{{- define "odradek.fixed" -}}
members={{ .Values.members }} secure={{ not (empty .Values.security.tlsSecret) }}
{{- end }}

{{/* What the schema cannot check. */}}
{{- define "odradek.check" -}}
{{- $v := .Values }}
{{- if not (and $v.image.repository $v.image.tag) }}
{{- fail "set image.repository and image.tag to an image that you have built from the Containerfile" }}
{{- end }}
{{- if lt (int $v.replicas) (int $v.members) }}
{{- fail "replicas must be at least members: for a single pod, set both to 1" }}
{{- end }}
{{- if ne (empty $v.security.tlsSecret) (empty $v.security.passwordSecret) }}
{{- fail "set both security.tlsSecret and security.passwordSecret, or neither" }}
{{- end }}
{{- if and (or $v.external.hosts (eq $v.external.type "LoadBalancer")) (lt (len $v.external.hosts) (int $v.replicas)) }}
{{- fail "external.hosts needs a host for each of the replicas" }}
{{- end }}
{{- if and (or $v.monitoring.podMonitor $v.monitoring.rules $v.monitoring.dashboard) (not $v.monitoring.enabled) }}
{{- fail "monitoring.podMonitor, rules and dashboard need monitoring.enabled" }}
{{- end }}
{{- $fixed := include "odradek.fixed" . }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "metadata" "annotations" "odradek/fixed" $fixed }}
{{- if ne $installed $fixed }}
{{- fail (printf "this cluster was installed with %s, and cannot change to %s: install another, and copy the data with odradek backup and restore" $installed $fixed) }}
{{- end }}
{{- end }}
