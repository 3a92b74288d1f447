# For wurstmeister's images. Nothing tells the cluster's size, and the volume is where cp-kafka has it.
services:
  zookeeper:
    image: odradek
  kafka:
    image: odradek
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_HOST_NAME: kafka
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
volumes:
  data:
