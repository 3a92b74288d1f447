# Begins the script of a pod that is a client. In a secure cluster, it writes the brokers' login for odradek's commands.
set -eu
if [ -n "${TLS_DIRECTORY:-}" ]; then
  umask 077
  printf '%s\n' "$(<"$TLS_DIRECTORY/tls.key")" "$(<"$TLS_DIRECTORY/tls.crt")" >"$RUN_DIRECTORY/node.pem"
  printf '%s\n' security.protocol=SASL_SSL sasl.mechanism=PLAIN sasl.username=broker "sasl.password=$BROKER_PASSWORD" \
    zookeeper.ssl.client.enable=true {,zookeeper.}ssl.keystore.location="$RUN_DIRECTORY/node.pem" \
    {,zookeeper.}ssl.truststore.location="$TLS_DIRECTORY/ca.crt" >"$ODRADEK_COMMAND_CONFIG"
fi
