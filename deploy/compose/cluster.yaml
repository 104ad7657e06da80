# Three nodes, for development. Each is a broker and a voter, so the cluster survives the loss of any one. Kafka clients
# need no login, so the ports are published on loopback only.
#
#   docker compose -f deploy/compose/cluster.yaml up --wait
#
#   Kafka clients on the host            localhost:9092,localhost:9093,localhost:9094
#   Kafka clients in other containers    milena1:19092,milena2:19092,milena3:19092
#   The console, with the user admin     http://localhost:9292, and the ports 9293 and 9294
#
# To choose the console's password, export KAFKA_MILENA_SERVICE_ADMIN_PASSWORD before the first start. Otherwise one node
# generates it, logs that it has, and keeps it in its file data/milena-admin-password.
name: milena-cluster

x-node: &node
  build: ../..
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  mem_limit: 2g
  stop_grace_period: 1m

x-node-environment: &node-environment
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: DOCKER:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@voter1:9093,2@voter2:9093,3@voter3:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_MILENA_SERVICE_ADMIN_PASSWORD:
  # The root is read-only, and Docker does not start a container without its named volume.
  XDG_STATE_HOME: /var/lib/milena/.state

services:
  milena1:
    <<: *node
    hostname: milena1
    networks: { default: {}, metadata: { aliases: [voter1] } }
    environment:
      <<: *node-environment
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: DOCKER://:19092,HOST://:9092,CONTROLLER://voter1:9093
      KAFKA_ADVERTISED_LISTENERS: DOCKER://milena1:19092,HOST://localhost:9092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9292:9292"]
    volumes: ["milena1:/var/lib/milena"]

  milena2:
    <<: *node
    hostname: milena2
    networks: { default: {}, metadata: { aliases: [voter2] } }
    environment:
      <<: *node-environment
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: DOCKER://:19092,HOST://:9092,CONTROLLER://voter2:9093
      KAFKA_ADVERTISED_LISTENERS: DOCKER://milena2:19092,HOST://localhost:9093
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:9293:9292"]
    volumes: ["milena2:/var/lib/milena"]

  milena3:
    <<: *node
    hostname: milena3
    networks: { default: {}, metadata: { aliases: [voter3] } }
    environment:
      <<: *node-environment
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: DOCKER://:19092,HOST://:9092,CONTROLLER://voter3:9093
      KAFKA_ADVERTISED_LISTENERS: DOCKER://milena3:19092,HOST://localhost:9094
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:9294:9292"]
    volumes: ["milena3:/var/lib/milena"]

networks:
  # The controller listeners have no login, so only the nodes are on their network.
  metadata:
    internal: true

volumes:
  milena1:
  milena2:
  milena3:
