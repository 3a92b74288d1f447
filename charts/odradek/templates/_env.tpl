{{/* The broker configs that the chart sets. Kubernetes expands $(NAME). */}}
{{- define "odradek.config" -}}
{{- $isExternal := ne .Values.external.type "None" }}
{{- $protocol := ternary "PLAINTEXT" "SASL_SSL" (empty .Values.security.tlsSecret) }}
listeners: INTERNAL://:9092{{ if $isExternal }},EXTERNAL://:9094{{ end }}
advertised.listeners: INTERNAL://$(POD_NAME).{{ include "odradek.domain" . }}:9092
listener.security.protocol.map: INTERNAL:{{ $protocol }},EXTERNAL:{{ $protocol }}
inter.broker.listener.name: INTERNAL
odradek.metrics.port: "9404"
odradek.metrics.host: {{ ternary "0.0.0.0" "127.0.0.1" .Values.monitoring.enabled }}
{{- end }}

{{/* The further configs that `config` may not set: the image derives them. */}}
{{- define "odradek.derived" -}}
broker\.id|log\.dirs?|zookeeper\.connect
{{- if .Values.security.tlsSecret -}}
|sasl\.(enabled\.mechanisms|mechanism\.inter\.broker\.protocol)|listener\.name\.(internal{{ if ne .Values.external.type "None" }}|external{{ end }})\.(plain|scram-sha-\d+)\.sasl\.jaas\.config
{{- "" }}|password\.encoder\.secret|authorizer\.class\.name|allow\.everyone\.if\.no\.acl\.found|super\.users
{{- "" }}|zookeeper\.(set\.acl|ssl\.client\.enable|clientcnxnsocket)|(zookeeper\.)?ssl\.(key|trust)store\.(type|location)
{{- end }}
{{- end }}

{{- define "odradek.variable" -}}
KAFKA_{{ . | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
{{- end }}

{{- define "odradek.env" -}}
{{- $servers := list }}
{{- range until (int .Values.members) }}
{{- $servers = append $servers (printf "%s-%d.%s" $.Release.Name . (include "odradek.domain" $)) }}
{{- end -}}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- { name: ODRADEK_SERVERS, value: {{ join "," $servers | quote }} }
- { name: ODRADEK_NODE_ID, value: ordinal }
{{- /* No default depends on a higher number, and a change would restart every pod. */}}
- { name: ODRADEK_BROKERS, value: {{ min 3 (int .Values.replicas) | quote }} }
- { name: ODRADEK_DATA_DIR, value: /var/lib/odradek }
- { name: ODRADEK_RUN_DIR, value: /run/odradek }
{{- if (include "odradek.stopWait" . | int) }}
- { name: ODRADEK_STOP_WAIT_SECONDS, value: {{ include "odradek.stopWait" . | quote }} }
{{- end }}
- { name: ODRADEK_CONSOLE, value: "false" }
{{- with .Values.external }}
{{- if ne .type "None" }}
- name: EXTERNAL_HOSTS
  {{- if .hosts }}
  value: {{ join " " .hosts | quote }}
  {{- else }}
  valueFrom: { fieldRef: { fieldPath: status.hostIP } }
  {{- end }}
{{- end }}
{{- if eq .type "NodePort" }}
- { name: FIRST_NODE_PORT, value: {{ int .firstNodePort | quote }} }
{{- end }}
{{- end }}
{{- if .Values.security.tlsSecret }}
{{- range list "admin" "broker" "encoder" }}
- name: {{ upper . }}_PASSWORD
  valueFrom: { secretKeyRef: { name: {{ quote $.Values.security.passwordSecret }}, key: {{ . }} } }
- { name: ODRADEK_{{ upper . }}_PASSWORD, value: "$({{ upper . }}_PASSWORD)" }
{{- end }}
- { name: ODRADEK_TLS_DIR, value: /etc/odradek/tls }
{{- end }}
{{- $own := include "odradek.config" . | fromYaml }}
{{- range $key, $value := $own }}
- { name: {{ include "odradek.variable" $key }}, value: {{ quote $value }} }
{{- end }}
{{- range $key, $value := .Values.config }}
{{- if or (hasKey $own $key) (regexMatch (printf "^(%s)$" (include "odradek.derived" $)) $key) }}
{{- fail (printf "config: the chart sets %s itself" $key) }}
{{- end }}
{{- /* toJson keeps a large number out of exponent notation. */}}
- name: {{ include "odradek.variable" $key }}
  value: {{ ternary (toString $value) (toJson $value) (kindIs "string" $value) | replace "$" "$$" | quote }}
{{- end }}
{{- with .Values.env }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* For files/login.sh. */}}
{{- define "odradek.loginEnv" -}}
{{- if .Values.security.tlsSecret }}
- { name: RUN_DIRECTORY, value: /run/odradek }
- { name: ODRADEK_COMMAND_CONFIG, value: /run/odradek/client.properties }
- { name: TLS_DIRECTORY, value: /etc/odradek/tls }
- name: BROKER_PASSWORD
  valueFrom: { secretKeyRef: { name: {{ quote .Values.security.passwordSecret }}, key: broker } }
{{- end }}
{{- end }}
