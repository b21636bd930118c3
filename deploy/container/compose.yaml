# Three nodes for development, without TLS and logins. See deploy/README.md.
name: holdfast

x-node: &node
  image: holdfast:0.2.0
  pull_policy: never
  entrypoint:
    - holdfast
    - start
    - --insecure
    - --listen=all=0.0.0.0
    - --listen=kafka.host=0.0.0.0:19092
    - --join=holdfast-1,holdfast-2,holdfast-3
  environment:
    HOLDFAST_TOKEN: ${HOLDFAST_TOKEN:?set it to the output of `holdfast token --new`}
  healthcheck:
    test: [CMD, holdfast, status]
    interval: 5s
    start_period: 1m
  init: true
  read_only: true
  restart: unless-stopped
  stop_grace_period: 1m

services:
  holdfast-1:
    <<: *node
    command: [--advertise=all=10.70.70.11, --advertise=all=holdfast-1, "--advertise=kafka.host=127.0.0.1:9092"]
    networks: {default: {ipv4_address: 10.70.70.11}}
    volumes: ["data-1:/var/lib/holdfast"]
    ports:
      - 127.0.0.1:2181:2181
      - 127.0.0.1:2379:2379
      - 127.0.0.1:4443:4443
      - 127.0.0.1:5432:5432
      - 127.0.0.1:7070:7070
      - 127.0.0.1:9000:9000
      - 127.0.0.1:9010:9010
      - 127.0.0.1:9042:9042
      - 127.0.0.1:9092:19092
  holdfast-2:
    <<: *node
    command: [--advertise=all=10.70.70.12, --advertise=all=holdfast-2, "--advertise=kafka.host=127.0.0.1:9093"]
    networks: {default: {ipv4_address: 10.70.70.12}}
    volumes: ["data-2:/var/lib/holdfast"]
    ports:
      - 127.0.0.1:9093:19092
  holdfast-3:
    <<: *node
    command: [--advertise=all=10.70.70.13, --advertise=all=holdfast-3, "--advertise=kafka.host=127.0.0.1:9094"]
    networks: {default: {ipv4_address: 10.70.70.13}}
    volumes: ["data-3:/var/lib/holdfast"]
    ports:
      - 127.0.0.1:9094:19092

# CQL and the nodes advertise IP addresses, so these are fixed.
networks:
  default:
    ipam:
      config: [{subnet: 10.70.70.0/24, ip_range: 10.70.70.128/25}]

volumes:
  data-1:
  data-2:
  data-3:
