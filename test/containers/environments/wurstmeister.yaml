# For wurstmeister/zookeeper, which has no variables, and wurstmeister/kafka.
services:
  zookeeper:
    image: odradek
    healthcheck:
      test: ./bin/zkCli.sh ls /
  kafka:
    image: odradek
    ports: ["9092:9092"]
    environment:
      KAFKA_ADVERTISED_HOST_NAME: localhost
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_CREATE_TOPICS: "declared:4:1,settings:1:1:compact"
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
