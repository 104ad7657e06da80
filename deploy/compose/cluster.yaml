# Three nodes with three etcd members, for development. The cluster survives the loss of any one node and any one
# member. Kafka clients need no login, so the ports are published on loopback only.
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

x-container: &container
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped

x-node: &node
  <<: *container
  build: ../..
  networks: [default, metadata]
  mem_limit: 2g
  stop_grace_period: 1m
  depends_on:
    etcd1: { condition: service_healthy }
    etcd2: { condition: service_healthy }
    etcd3: { condition: service_healthy }

x-node-environment: &node-environment
  KAFKA_LISTENERS: DOCKER://:19092,HOST://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: DOCKER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
  KAFKA_MILENA_ETCD_ENDPOINTS: http://etcd1:2379,http://etcd2:2379,http://etcd3:2379
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_MILENA_SERVICE_ADMIN_PASSWORD:

x-etcd: &etcd
  <<: *container
  image: quay.io/coreos/etcd:v3.6.5
  command: [/usr/local/bin/etcd]
  networks: [metadata]
  healthcheck:
    test: [CMD, /usr/local/bin/etcdctl, endpoint, health]
    interval: 5s
    timeout: 10s
    start_period: 1m

x-etcd-environment: &etcd-environment
  ETCD_DATA_DIR: /var/lib/etcd/data
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
  # Milena never compacts etcd.
  ETCD_AUTO_COMPACTION_RETENTION: 1h

services:
  milena1:
    <<: *node
    hostname: milena1
    environment:
      <<: *node-environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: DOCKER://milena1:19092,HOST://localhost:9092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9292:9292"]
    volumes: ["milena1:/var/lib/milena"]

  milena2:
    <<: *node
    hostname: milena2
    environment:
      <<: *node-environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: DOCKER://milena2:19092,HOST://localhost:9093
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:9293:9292"]
    volumes: ["milena2:/var/lib/milena"]

  milena3:
    <<: *node
    hostname: milena3
    environment:
      <<: *node-environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: DOCKER://milena3:19092,HOST://localhost:9094
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:9294:9292"]
    volumes: ["milena3:/var/lib/milena"]

  etcd1:
    <<: *etcd
    environment:
      <<: *etcd-environment
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
    volumes: ["etcd1:/var/lib/etcd"]

  etcd2:
    <<: *etcd
    environment:
      <<: *etcd-environment
      ETCD_NAME: etcd2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd2:2380
    volumes: ["etcd2:/var/lib/etcd"]

  etcd3:
    <<: *etcd
    environment:
      <<: *etcd-environment
      ETCD_NAME: etcd3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd3:2380
    volumes: ["etcd3:/var/lib/etcd"]

networks:
  # This etcd has no login, so only the nodes are on its network.
  metadata:
    internal: true

volumes:
  milena1:
  milena2:
  milena3:
  etcd1:
  etcd2:
  etcd3:
