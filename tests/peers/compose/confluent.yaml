# The conventions of confluentinc/cp-kafka and confluentinc/cp-schema-registry.
services:
  kafka:
    image: localhost/sapwood
    ports: ["127.0.0.1:9092:9092"]
    environment:
      CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,INTERNAL://kafka:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
    volumes: ["data:/var/lib/kafka/data"]
    healthcheck:
      test: nc -z localhost 9092
      interval: 2s
      retries: 30
  schema-registry:
    image: localhost/sapwood
    hostname: schema-registry
    depends_on:
      kafka: {condition: service_healthy}
    ports: ["127.0.0.1:8081:8081"]
    environment:
      SCHEMA_REGISTRY_HOST_NAME: schema-registry
      SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS: kafka:19092
      SCHEMA_REGISTRY_LISTENERS: http://0.0.0.0:8081
    healthcheck:
      test: [CMD, curl, -f, "http://localhost:8081/subjects"]
      interval: 2s
      retries: 30
  init:
    image: localhost/sapwood
    entrypoint: [/bin/sh, -c]
    command: ["cub kafka-ready -b kafka:19092 1 30 && kafka-topics --bootstrap-server kafka:19092 --create --topic logs"]
volumes:
  data:
