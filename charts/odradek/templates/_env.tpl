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
{{- if .Values.security.tlsSecret }}
sasl.mechanism.inter.broker.protocol: PLAIN
sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
{{- range ternary (list "internal" "external") (list "internal") $isExternal }}
listener.name.{{ . }}.plain.sasl.jaas.config: >-
  org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="$(BROKER_PASSWORD)"
  user_broker="$(BROKER_PASSWORD)" user_admin="$(ADMIN_PASSWORD)";
listener.name.{{ . }}.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.{{ . }}.scram-sha-512.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
{{- end }}
password.encoder.secret: $(ENCODER_PASSWORD)
authorizer.class.name: kafka.security.authorizer.AclAuthorizer
allow.everyone.if.no.acl.found: "false"
super.users: User:broker;User:admin
zookeeper.set.acl: "true"
zookeeper.ssl.client.enable: "true"
zookeeper.clientCnxnSocket: org.apache.zookeeper.ClientCnxnSocketNetty
{{- range list "ssl" "zookeeper.ssl" }}
{{ . }}.keystore.type: PEM
{{ . }}.keystore.location: /run/odradek/node.pem
{{ . }}.truststore.type: PEM
{{ . }}.truststore.location: /etc/odradek/tls/ca.crt
{{- end }}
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
{{- end }}
- { name: TLS_DIRECTORY, value: /etc/odradek/tls }
- { name: ZOOKEEPER_SECURE_CLIENT_PORT, value: "2181" }
- { name: ZOOKEEPER_SERVER_CNXN_FACTORY, value: org.apache.zookeeper.server.NettyServerCnxnFactory }
- { name: ZOOKEEPER_SSL_QUORUM, value: "true" }
{{- range list "SSL" "SSL_QUORUM" }}
- { name: ZOOKEEPER_{{ . }}_KEYSTORE_LOCATION, value: /run/odradek/node.pem }
- { name: ZOOKEEPER_{{ . }}_TRUSTSTORE_LOCATION, value: /etc/odradek/tls/ca.crt }
{{- end }}
{{- end }}
{{- $own := include "odradek.config" . | fromYaml }}
{{- range $key, $value := $own }}
- { name: {{ include "odradek.variable" $key }}, value: {{ quote $value }} }
{{- end }}
{{- range $key, $value := .Values.config }}
{{- if or (hasKey $own $key) (has $key (list "broker.id" "log.dir" "log.dirs" "zookeeper.connect")) }}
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
