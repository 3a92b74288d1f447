# One node: docker compose -f container/compose.yaml up --wait
# The host connects to localhost:9092, and other services to kafka:9092. The console is at http://localhost:8080, and
# its token: docker compose -f container/compose.yaml exec kafka cat /dev/shm/odradek/console.token
services:
  kafka:
    image: odradek
    build:
      context: ..
      dockerfile: Containerfile
    hostname: kafka
    environment:
      ODRADEK_HOST_PORT: "9092"
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:8080:8080"
    volumes:
      - data:/var/lib/odradek
    read_only: true

volumes:
  data:
