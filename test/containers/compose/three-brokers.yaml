# For cp-kafka. Each broker's settings could also be those of a single one.
x-broker: &broker
  image: odradek
  volumes: [/var/lib/kafka/data]
x-settings: &settings
  KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
  KAFKA_LISTENERS: PLAINTEXT://:9092
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
services:
  zookeeper:
    image: odradek
  kafka:
    <<: *broker
    environment: { <<: *settings, KAFKA_BROKER_ID: 1, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka:9092" }
  second:
    <<: *broker
    environment: { <<: *settings, KAFKA_BROKER_ID: 2, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://second:9092" }
  third:
    <<: *broker
    environment: { <<: *settings, KAFKA_BROKER_ID: 3, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://third:9092" }
