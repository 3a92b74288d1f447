services:
  kafka:
    image: odradek
    ports: ["9092:9092"]
    environment:
      KAFKA_CREATE_TOPICS: load:12
    mem_limit: 256m
    memswap_limit: 256m
