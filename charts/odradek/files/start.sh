set -euo pipefail
ordinal=${HOSTNAME##*-}
if [ -n "${EXTERNAL_HOSTS:-}" ]; then
  read -ra hosts <<<"$EXTERNAL_HOSTS"
  port=$((${FIRST_NODE_PORT:-0} > 0 ? FIRST_NODE_PORT + ordinal : 9094))
  host=${hosts[ordinal]:-${hosts[0]}}
  [[ $host != *:* ]] || host="[$host]"
  KAFKA_ADVERTISED_LISTENERS+=",EXTERNAL://$host:$port"
fi
exec odradek-container
