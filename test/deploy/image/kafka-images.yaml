# Services in the forms in which people configure Apache's, Confluent's and Bitnami's images. kafka-images.ts runs each
# with Milena's image, and writes the files in ${FILES}.
services:
  apache:
    image: apache/kafka
    ports: ["9101:9092"]
    volumes: ["apache:/tmp/kraft-combined-logs"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: CONTROLLER://apache:29093,PLAINTEXT_HOST://0.0.0.0:9092,PLAINTEXT://apache:19092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT_HOST://localhost:9101,PLAINTEXT://apache:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@apache:29093
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
      KAFKA_HEAP_OPTS: -Xmx512M -Xms512M
      CLUSTER_ID: q1Sh-9_ISia_zwGINzRvyQ

  apache-file:
    image: apache/kafka
    ports: ["9102:9102"]
    volumes: ["${FILES}/config:/mnt/shared/config:ro", "${FILES}/secrets:/etc/kafka/secrets:ro"]
    environment:
      KAFKA_ADVERTISED_LISTENERS: SASL_PLAINTEXT://localhost:9102
      KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/secrets/broker.jaas

  confluent-zookeeper:
    image: confluentinc/cp-kafka
    ports: ["9103:9103"]
    volumes: ["confluent:/var/lib/kafka/data"]
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://confluent-zookeeper:29092,PLAINTEXT_HOST://localhost:9103
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_METRIC_REPORTERS: io.confluent.metrics.reporter.ConfluentMetricsReporter
      KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_CONFLUENT_SCHEMA_REGISTRY_URL: http://schema-registry:8081
      CONFLUENT_METRICS_ENABLE: "true"
      KAFKA_JMX_PORT: 9999
      KAFKA_JMX_HOSTNAME: localhost
      KAFKA_LOG4J_ROOT_LOGLEVEL: WARN
      KAFKA_LOG4J_LOGGERS: kafka.controller=INFO,kafka.request.logger=WARN,state.change.logger=INFO

  confluent-tls:
    image: confluentinc/cp-kafka
    ports: ["9104:9104"]
    volumes: ["${FILES}/secrets:/etc/kafka/secrets:ro"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      ZOOKEEPER_SASL_ENABLED: "false"
      KAFKA_ADVERTISED_LISTENERS: SSL://localhost:9104
      KAFKA_SECURITY_INTER_BROKER_PROTOCOL: SSL
      KAFKA_SECURITY_PROTOCOL: SSL
      KAFKA_SSL_KEYSTORE_FILENAME: kafka.keystore.jks
      KAFKA_SSL_KEYSTORE_CREDENTIALS: password
      KAFKA_SSL_KEY_CREDENTIALS: password
      KAFKA_SSL_TRUSTSTORE_FILENAME: kafka.truststore.jks
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: password
      KAFKA_SSL_CLIENT_AUTH: required
      KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: " "

  bitnami:
    image: bitnami/kafka
    user: "1001"
    ports: ["9105:9094"]
    volumes: ["bitnami:/bitnami"]
    environment:
      - KAFKA_ENABLE_KRAFT=yes
      - KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv
      - KAFKA_BROKER_ID=0
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@bitnami:9093
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092,EXTERNAL://localhost:9105
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_MAX_REQUEST_SIZE=2000000
      - ALLOW_PLAINTEXT_LISTENER=yes
      - BITNAMI_DEBUG=true

  bitnami-logins:
    image: bitnami/kafka
    ports: ["9106:9092"]
    volumes: ["logins:/bitnami/kafka"]
    environment:
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@bitnami-logins:9093
      - KAFKA_CFG_LISTENERS=CLIENT://:9092,CONTROLLER://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=CLIENT://localhost:9106
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=CLIENT
      - KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
      - KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
      - KAFKA_CLIENT_LISTENER_NAME=CLIENT
      - KAFKA_CLIENT_USERS=ada,bob@example.com
      - KAFKA_CLIENT_PASSWORDS=first-secret,a"b\c=[d]

  bitnami-jks:
    image: bitnami/kafka
    ports: ["9107:9092"]
    volumes: ["${FILES}/secrets:/opt/bitnami/kafka/config/certs:ro"]
    environment:
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@bitnami-jks:9093
      - KAFKA_CFG_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://localhost:9107
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL
      - KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
      - KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512
      - KAFKA_CONTROLLER_USER=controller
      - KAFKA_CONTROLLER_PASSWORD=controller-secret
      - KAFKA_INTER_BROKER_USER=broker
      - KAFKA_INTER_BROKER_PASSWORD=broker-secret
      - KAFKA_CLIENT_USERS=ada
      - KAFKA_CLIENT_PASSWORDS=first-secret
      - KAFKA_TLS_TYPE=JKS
      - KAFKA_CERTIFICATE_PASSWORD_FILE=/opt/bitnami/kafka/config/certs/password
      - ALLOW_PLAINTEXT_LISTENER=no

  bitnami-pem:
    image: bitnami/kafka
    ports: ["9108:9092"]
    volumes: ["${FILES}/secrets:/bitnami/kafka/config/certs:ro"]
    environment:
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181
      - KAFKA_ZOOKEEPER_PROTOCOL=SASL
      - KAFKA_ZOOKEEPER_USER=kafka
      - KAFKA_ZOOKEEPER_PASSWORD=zookeeper-secret
      - KAFKA_CFG_LISTENERS=SSL://:9092
      - KAFKA_CFG_ADVERTISED_LISTENERS=SSL://localhost:9108
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SSL
      - KAFKA_TLS_TYPE=PEM

volumes:
  apache:
  confluent:
  bitnami:
  logins:
