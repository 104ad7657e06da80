# One node with the console, for development. Kafka clients need no login, so the ports are published on loopback only.
#
#   docker compose -f deploy/compose/single.yaml up --wait
#   docker compose -f deploy/compose/single.yaml exec milena cat data/milena-admin-password
#
#   Kafka clients on the host            localhost:9092
#   Kafka clients in other containers    milena:19092
#   The console, with the user admin     http://localhost:9292
name: milena

services:
  milena:
    build: ../..
    hostname: milena
    environment:
      KAFKA_LISTENERS: HOST://:9092,DOCKER://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,DOCKER://milena:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,DOCKER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
      # Each dedicated instance takes two of these ports.
      KAFKA_MILENA_INSTANCES_PORTS: 9400-9409
      # The root is read-only, and Docker does not start a container without its named volume.
      XDG_STATE_HOME: /var/lib/milena/.state
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9292:9292
      - 127.0.0.1:9400-9409:9400-9409
    volumes:
      - data:/var/lib/milena
    mem_limit: 2g
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 1m
    restart: unless-stopped

volumes:
  data:
