# The advertised address works only on the host. The volume is where cp-kafka has it, whose internal topics would get
# three replicas.
services:
  kafka:
    image: odradek
    ports: ["49092:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:49092
      KAFKA_CREATE_TOPICS: orders:2
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
volumes:
  data:
