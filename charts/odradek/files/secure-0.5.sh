# The image of 0.5.0 does not know ODRADEK_TLS_DIR, so it gets the settings that later ones derive from that.
if [ "$(odradek --version)" = 0.5.0 ]; then
  default() { export "$1=${!1-$2}"; }
  (umask 077 && printf '%s\n' "$(<"$ODRADEK_TLS_DIR/tls.key")" "$(<"$ODRADEK_TLS_DIR/tls.crt")" >"$ODRADEK_RUN_DIR/node.pem")
  for prefix in KAFKA_{,ZOOKEEPER_}SSL ZOOKEEPER_SSL{,_QUORUM}; do
    default "${prefix}_KEYSTORE_LOCATION" "$ODRADEK_RUN_DIR/node.pem"
    default "${prefix}_TRUSTSTORE_LOCATION" "$ODRADEK_TLS_DIR/ca.crt"
  done
  for name in KAFKA_{,ZOOKEEPER_}SSL_{KEY,TRUST}STORE_TYPE; do default "$name" PEM; done
  logins="username=\"broker\" password=\"$BROKER_PASSWORD\" user_broker=\"$BROKER_PASSWORD\" user_admin=\"$ADMIN_PASSWORD\""
  for prefix in KAFKA_LISTENER_NAME_INTERNAL ${EXTERNAL_HOSTS:+KAFKA_LISTENER_NAME_EXTERNAL}; do
    default "${prefix}_PLAIN_SASL_JAAS_CONFIG" "org.apache.kafka.common.security.plain.PlainLoginModule required $logins;"
    for name in "$prefix"_SCRAM___SHA___{256,512}_SASL_JAAS_CONFIG; do
      default "$name" "org.apache.kafka.common.security.scram.ScramLoginModule required;"
    done
  done
  default KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL PLAIN
  default KAFKA_SASL_ENABLED_MECHANISMS PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
  default KAFKA_PASSWORD_ENCODER_SECRET "$ENCODER_PASSWORD"
  default KAFKA_AUTHORIZER_CLASS_NAME kafka.security.authorizer.AclAuthorizer
  default KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND false
  default KAFKA_SUPER_USERS "User:broker;User:admin"
  default KAFKA_ZOOKEEPER_SET_ACL true
  default KAFKA_ZOOKEEPER_SSL_CLIENT_ENABLE true
  default KAFKA_ZOOKEEPER_CLIENTCNXNSOCKET org.apache.zookeeper.ClientCnxnSocketNetty
  default ZOOKEEPER_SECURE_CLIENT_PORT 2181
  default ZOOKEEPER_SERVER_CNXN_FACTORY org.apache.zookeeper.server.NettyServerCnxnFactory
  default ZOOKEEPER_SSL_QUORUM true
  unset ODRADEK_TLS_DIR ODRADEK_{ADMIN,BROKER,ENCODER}_PASSWORD
fi
