# For Bitnami's broker and ZooKeeper's own image, with their data in folders of the host.
services:
  zookeeper:
    image: odradek
    volumes: ["${FOLDERS}/snapshots:/data", "${FOLDERS}/transactions:/datalog"]
  kafka:
    image: odradek
    volumes: ["${FOLDERS}/bitnami:/bitnami/kafka"]
    environment:
      KAFKA_CFG_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
