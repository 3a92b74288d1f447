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

{{- define "odradek.image" -}}
{{ printf "%s:%s" .Values.image.repository (toJson .Values.image.tag | trimAll "\"") | quote }}
{{- end }}

{{/* helm upgrade --reuse-values leaves out the defaults that are new. */}}
{{- define "odradek.stopWait" -}}
{{- hasKey .Values "stopWaitSeconds" | ternary .Values.stopWaitSeconds 300 | int }}
{{- end }}

{{/*
Not empty if the hook runs. Without a ready pod there is nothing to protect, and helm template finds no pod.
A chart cannot ask whether its user has rights on pods, so an ordinary upgrade of a release that has never needed them
neither reads nor creates one.
*/}}
{{- define "odradek.checksUpgrade" -}}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $ready := dig "status" "readyReplicas" 0 $existing | int }}
{{- if and $ready (ne (toString .Values.upgradeCheck) "false") }}
{{- if or .Values.upgradeCheck (include "odradek.removesUndrained" .) }}
{{- /* A sidecar that was injected into the servers' pods would also keep the hook's pod from finishing. */}}
{{- $containers := lookup "v1" "Pod" .Release.Namespace (print .Release.Name "-0") | dig "spec" "containers" list }}
{{- if le (len $containers) (len $existing.spec.template.spec.containers) }}true{{ end }}
{{- else if lt $ready (int $existing.spec.replicas) }}
{{- /* Without that lookup, because --no-hooks does not skip one that is forbidden. */}}true
{{- end }}
{{- end }}
{{- end }}

{{/* Not empty if this upgrade removes a broker that is not listed in drained. */}}
{{- define "odradek.removesUndrained" -}}
{{- range include "odradek.removed" . | splitList "," | compact }}
{{- if not (has . (toStrings $.Values.drained)) }}true{{ end }}
{{- end }}
{{- end }}

{{/* The ids of the brokers that this upgrade removes, separated by commas. */}}
{{- define "odradek.removed" -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 }}
{{- untilStep (add1 .Values.replicas | int) (add1 $installed | int) 1 | join "," }}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "odradek.pod" -}}
automountServiceAccountToken: false
# A Service named kafka would set KAFKA_PORT.
enableServiceLinks: false
securityContext: {{- include "odradek.podSecurityContext" . | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
volumes:
  - name: run
    emptyDir: { medium: Memory, sizeLimit: 16Mi }
  {{- with .Values.security.tlsSecret }}
  - name: tls
    secret: { secretName: {{ quote . }}, defaultMode: 288 } # 0440
  {{- end }}
{{- end }}

{{/* OpenShift assigns the ids from each namespace's own range, and refuses the default ones. */}}
{{- define "odradek.podSecurityContext" -}}
{{- $context := .Values.podSecurityContext | default dict }}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- range list "runAsUser" "fsGroup" }}
{{- if eq (int (get $context .)) 1000 }}{{ $context = omit $context . }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml $context }}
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
{{- if and (ne $v.external.type "None") (not $v.security.tlsSecret) (not $v.external.allowOpen) }}
{{- fail "external.type exposes a cluster without logins, so whoever reaches it could read and delete everything: to accept that, add --set external.allowOpen=true, or install a cluster with security.tlsSecret and security.passwordSecret" }}
{{- end }}
{{- if and (or $v.monitoring.podMonitor $v.monitoring.rules $v.monitoring.dashboard) (not $v.monitoring.enabled) }}
{{- fail "monitoring.podMonitor, rules and dashboard need monitoring.enabled" }}
{{- end }}
{{- $fixed := include "odradek.fixed" . }}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $installed := $existing | dig "metadata" "annotations" "odradek/fixed" $fixed }}
{{- if ne $installed $fixed }}
{{- fail (printf "this cluster was installed with %s, and cannot change to %s: install another, and copy the data with odradek backup and restore" $installed $fixed) }}
{{- end }}
{{- range $v.drained }}
{{- if le (int .) (int $v.replicas) }}
{{- fail (printf "drained lists broker %d, which would run: remove it from the list" (int .)) }}
{{- end }}
{{- end }}
{{- $ids := include "odradek.removed" . }}
{{- if and (include "odradek.removesUndrained" .) (not (include "odradek.checksUpgrade" .)) }}
{{- fail (printf "this would remove brokers with their replicas: run kubectl exec %s-0 -- odradek rebalance --drain %s --execute, and then add --set 'drained={%s}'" $.Release.Name $ids $ids) }}
{{- end }}
{{- end }}
