# Three nodes, each a broker and a ZooKeeper member, of which any one may fail:
#   docker compose -f container/compose.cluster.yaml up --wait
# The host connects to localhost:9092, 9093 and 9094, and other services to kafka-1:9092, kafka-2:9092 and kafka-3:9092.
# The console is at http://localhost:8080, and its token:
#   docker compose -f container/compose.cluster.yaml exec kafka-1 cat /dev/shm/odradek/console.token
services:
  kafka-1:
    image: odradek
    build:
      context: ..
      dockerfile: Containerfile
    hostname: kafka-1
    environment:
      ODRADEK_SERVERS: kafka-1,kafka-2,kafka-3
      ODRADEK_HOST_PORT: "9092"
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:8080:8080"
    volumes:
      - data-1:/var/lib/odradek
    read_only: true
    restart: unless-stopped
    stop_grace_period: 1m

  kafka-2:
    image: odradek
    pull_policy: never
    hostname: kafka-2
    environment:
      ODRADEK_SERVERS: kafka-1,kafka-2,kafka-3
      ODRADEK_HOST_PORT: "9093"
    ports:
      - "127.0.0.1:9093:9092"
    volumes:
      - data-2:/var/lib/odradek
    read_only: true
    restart: unless-stopped
    stop_grace_period: 1m

  kafka-3:
    image: odradek
    pull_policy: never
    hostname: kafka-3
    environment:
      ODRADEK_SERVERS: kafka-1,kafka-2,kafka-3
      ODRADEK_HOST_PORT: "9094"
    ports:
      - "127.0.0.1:9094:9092"
    volumes:
      - data-3:/var/lib/odradek
    read_only: true
    restart: unless-stopped
    stop_grace_period: 1m

volumes:
  data-1:
  data-2:
  data-3:
