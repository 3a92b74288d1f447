{{- define "odradek.policyName" -}}
{{ include "odradek.name" . }}-zookeeper
{{- end }}

{{/* Not empty if the release has its policy. Helm shows the inner template's name if the lookup is forbidden. */}}
{{- define "odradek.hasPolicy" -}}
{{- if kindIs "bool" .Values.networkPolicy }}
{{- if .Values.networkPolicy }}true{{ end }}
{{- else }}
{{- include "odradek: without rights on network policies, add --set networkPolicy=false" . }}
{{- end }}
{{- end }}

{{/*
Policies only add to what a pod admits. Beside one that already selects the pods, ours would close nothing, and would
open Kafka's ports to everyone. Once ours exists it stays, because later policies may rely on it.
*/}}
{{- define "odradek: without rights on network policies, add --set networkPolicy=false" -}}
{{- $labels := include "odradek.labels" . | fromYaml }}
{{- $exists := false }}
{{- $isSelected := false }}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items }}
{{- if eq .metadata.name (include "odradek.policyName" $) }}
{{- $exists = true }}
{{- else if and (has "Ingress" .spec.policyTypes) (include "odradek.selects" (dict "selector" .spec.podSelector "labels" $labels)) }}
{{- $isSelected = true }}
{{- end }}
{{- end }}
{{- if or $exists (not $isSelected) }}true{{ end }}
{{- end }}

{{/* Not empty if the label selector matches. Takes a selector and labels. */}}
{{- define "odradek.selects" -}}
{{- $labels := .labels }}
{{- $selector := .selector | default dict }}
{{- $matches := true }}
{{- range $key, $value := $selector.matchLabels }}
{{- $matches = and $matches (hasKey $labels $key) (eq (get $labels $key) $value) }}
{{- end }}
{{- range $selector.matchExpressions }}
{{- $isFound := and (hasKey $labels .key) (or (not .values) (has (get $labels .key) .values)) }}
{{- $matches = and $matches (eq $isFound (has .operator (list "In" "Exists"))) }}
{{- end }}
{{- if $matches }}true{{ end }}
{{- end }}
