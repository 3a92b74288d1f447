#!/bin/bash -p
# Starts a broker: kafka-server-start.sh [-daemon] server.properties [--override property=value]...
# A file for KRaft mode needs a member too, and the other images' own files are missing: odradek-container handles both.
bin=$(command -p dirname "$(command -p readlink -f "$0")")
file=${1:-}
stock='^(/etc/kafka|(/opt/kafka/|/opt/bitnami/kafka/|\./)?config)/(kraft/)?(server|kafka)\.properties$'
print_file() {
  local step=/usr/libexec/odradek/root-step path
  command -p cat -- "$file" || { path=$(command -p realpath -ms -- "$file") && { $step name "file:$path"; $step read "file:$path"; }; }
} 2>/dev/null
if print_file | command -p grep -qE '^\s*process\.roles\s*=\s*\S' || [[ ! -e $file && $file =~ $stock ]]; then
  [[ ! -e $file && $file =~ $stock ]] || export ODRADEK_SERVER_PROPERTIES=$file
  KAFKA_EXTRA_FLAGS="${KAFKA_EXTRA_FLAGS:-} ${*:2}" exec "$bin/odradek-container"
fi
[ "$file" != -daemon ] || file=${2:-}
exec "$bin/start-server" --broker "$file" "$bin/run-class" -mark kafka.Kafka kafka-server-start kafkaServer "$@"
