# For Bitnami's images: SCRAM over TLS for clients and between brokers, and a login to ZooKeeper.
services:
  zookeeper:
    image: odradek
    environment:
      - ZOO_ENABLE_AUTH=yes
      - ZOO_SERVER_USERS=kafka
      - ZOO_SERVER_PASSWORDS=zookeeper-secret
  kafka:
    image: odradek
    depends_on: [zookeeper]
    ports: ["9092:9092"]
    volumes: ["${SECRETS}:/opt/bitnami/kafka/config/certs:ro", "${SECRETS}:/run/secrets:ro"]
    environment:
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181
      - KAFKA_ZOOKEEPER_PROTOCOL=SASL
      - KAFKA_ZOOKEEPER_USER=kafka
      - KAFKA_ZOOKEEPER_PASSWORD=zookeeper-secret
      - KAFKA_CFG_LISTENERS=SASL_SSL://:9092
      - KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://localhost:9092
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL
      - KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512
      - KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS=0
      - KAFKA_CLIENT_LISTENER_NAME=SASL_SSL
      - KAFKA_CLIENT_USERS=alice,bob
      - KAFKA_CLIENT_PASSWORDS=alice-secret,bob-secret
      - KAFKA_INTER_BROKER_USER=broker
      - KAFKA_INTER_BROKER_PASSWORD=broker-secret
      - KAFKA_CERTIFICATE_PASSWORD_FILE=/run/secrets/store-password
      - KAFKA_TLS_TYPE=JKS
      - KAFKA_TLS_CLIENT_AUTH=none
