# For bitnami/zookeeper and bitnami/kafka, without security.
services:
  zookeeper:
    image: odradek
    volumes: ["zookeeper:/bitnami"]
    environment:
      - ALLOW_ANONYMOUS_LOGIN=yes
    healthcheck:
      test: zkServer.sh status
  kafka:
    image: odradek
    depends_on: [zookeeper]
    ports: ["9093:9093"]
    volumes: ["kafka:/bitnami/kafka"]
    environment:
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:PLAINTEXT,EXTERNAL:PLAINTEXT
      - KAFKA_CFG_LISTENERS=CLIENT://:9092,EXTERNAL://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=CLIENT://kafka:9092,EXTERNAL://localhost:9093
      - KAFKA_INTER_BROKER_LISTENER_NAME=CLIENT
      - KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS=0
      - ALLOW_PLAINTEXT_LISTENER=yes
volumes:
  zookeeper:
  kafka:
