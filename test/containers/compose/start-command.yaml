# For cp-kafka in KRaft mode: a start command that edits the image's scripts and formats the storage, and a container
# that is kept only for its tools.
services:
  kafka:
    image: odradek
    user: appuser
    environment:
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_NODE_ID: 1
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:29093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:29093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
    command:
      - bash
      - -ec
      - |
        sed -i /KAFKA_ZOOKEEPER_CONNECT/d /etc/confluent/docker/configure
        echo "kafka-storage format --ignore-formatted -t $$(kafka-storage random-uuid) -c /etc/kafka/kafka.properties" \
          >>/etc/confluent/docker/ensure
        for folder in . /etc/kafka /etc/kafka/secrets /opt/kafka/config /opt/bitnami/kafka/config; do
          echo client.id=prepared >$$folder/client.properties
        done
        export KAFKA_NUM_PARTITIONS=6
        exec /etc/confluent/docker/run
  tools:
    image: odradek
    entrypoint: [tail, -f, /dev/null]
