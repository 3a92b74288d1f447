set -euo pipefail
ordinal=${HOSTNAME##*-}
if [ -n "${EXTERNAL_HOSTS:-}" ]; then
  read -ra hosts <<<"$EXTERNAL_HOSTS"
  port=$((${FIRST_NODE_PORT:-0} > 0 ? FIRST_NODE_PORT + ordinal : 9094))
  host=${hosts[ordinal]:-${hosts[0]}}
  [[ $host != *:* ]] || host="[$host]"
  KAFKA_ADVERTISED_LISTENERS+=",EXTERNAL://$host:$port"
fi
if [ -n "${TLS_DIRECTORY:-}" ]; then
  for name in ADMIN_PASSWORD BROKER_PASSWORD; do
    if ! [[ ${!name} =~ ^[A-Za-z0-9+/=_.-]{16,256}$ ]]; then
      echo "$name from security.passwordSecret must be 16 to 256 letters, digits or +/=_.- without a line break" >&2
      exit 2
    fi
  done
  # ZooKeeper takes a key and its certificate from one file.
  (umask 077 && printf '%s\n' "$(<"$TLS_DIRECTORY/tls.key")" "$(<"$TLS_DIRECTORY/tls.crt")" >"$KAFKA_SSL_KEYSTORE_LOCATION")
fi
exec odradek-container
