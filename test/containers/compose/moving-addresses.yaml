# A cluster whose addresses the test chooses, on a machine whose name server does not answer.
x-node: &node
  image: odradek
  dns: [192.0.2.53]
  environment:
    ODRADEK_SERVERS: one,two,three
    KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
services:
  one:
    <<: *node
    hostname: one
    volumes: ["one:/var/lib/odradek"]
    networks: { default: { ipv4_address: "${ONE}" } }
  two:
    <<: *node
    hostname: two
    volumes: ["two:/var/lib/odradek"]
    networks: { default: { ipv4_address: "${TWO}" } }
  three:
    <<: *node
    hostname: three
    volumes: ["three:/var/lib/odradek"]
    networks: { default: { ipv4_address: "${THREE}" } }
networks:
  default:
    ipam:
      config: [{ subnet: 172.30.0.0/24, ip_range: 172.30.0.128/25 }]
volumes:
  one:
  two:
  three:
