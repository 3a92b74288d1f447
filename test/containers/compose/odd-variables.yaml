# Variables that are no shell's identifiers, and others that Apache's broker ignores.
services:
  kafka:
    image: odradek
    ports: ["9094:9094"]
    environment:
      KAFKA_LISTENERS: BROKERS://:9092,CLIENTS://:9094
      KAFKA_ADVERTISED_LISTENERS: BROKERS://kafka:9092,CLIENTS://localhost:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: BROKERS:PLAINTEXT,CLIENTS:SASL_PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: BROKERS
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
      KAFKA_LISTENER_NAME_CLIENTS_SCRAM-SHA-512_SASL_JAAS_CONFIG: org.apache.kafka.common.security.scram.ScramLoginModule required;
      KAFKA_num.partitions: 5
      # A client's setting, a misspelt one, and one of no program at all.
      KAFKA_SECURITY_PROTOCOL: SASL_PLAINTEXT
      KAFKA_ADVERTISED_SECURITY_PROTOCOL_MAP: BROKERS:PLAINTEXT
      KAFKA_TEAM: payments
  setup:
    image: odradek
    depends_on:
      kafka: { condition: service_healthy }
    command: >-
      kafka-configs --bootstrap-server kafka:9092 --alter --entity-type users --entity-name alice
      --add-config SCRAM-SHA-512=[password=alice-secret]
