#!/bin/bash
# Starts a broker: kafka-server-start.sh [-daemon] server.properties [--override property=value]...
# A file for KRaft mode needs a member too, and the other images' own files are missing: odradek-container handles both.
bin=$(dirname "$(readlink -f "$0")")
file=${1:-}
stock='^(/etc/kafka|(/opt/kafka/|/opt/bitnami/kafka/|\./)?config)/(kraft/)?(server|kafka)\.properties$'
if grep -qsE '^\s*process\.roles\s*=\s*\S' -- "$file" || [[ ! -e $file && $file =~ $stock ]]; then
  [ ! -e "$file" ] || export ODRADEK_SERVER_PROPERTIES=$file
  KAFKA_EXTRA_FLAGS="${KAFKA_EXTRA_FLAGS:-} ${*:2}" exec "$bin/odradek-container"
fi
[ "$file" != -daemon ] || file=${2:-}
exec "$bin/as-server-user" "$file" "$bin/run-class" -mark kafka.Kafka kafka-server-start kafkaServer "$@"
