# Three brokers with Prometheus and Grafana, for development. Nothing requires authentication, so all ports are published on the
# loopback address only.
#
#   docker compose --file packaging/compose/cluster.yaml up
#
# Clients on this machine connect to 127.0.0.1:9092 (to 9094), and other containers to broker-1:19092 (to broker-3). The console is at
# http://127.0.0.1:9644/ (to 9646), Grafana at http://127.0.0.1:3000/, and Prometheus at http://127.0.0.1:9090/.
# IMAGE names the image; docs/operating/installing.md explains how to get one.
name: sapwood-cluster

x-broker: &broker
  image: ${IMAGE:-localhost/sapwood}
  restart: unless-stopped
  # A broker waits up to group.share.handover.timeout.ms (5 minutes) for share groups.
  stop_grace_period: 6m

x-settings: &settings
  SAPWOOD_CONTROLLER_QUORUM_VOTERS: 1@broker-1:19093,2@broker-2:19093,3@broker-3:19093
  SAPWOOD_CONTROLLER_LISTENER_NAMES: CONTROLLER
  SAPWOOD_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  SAPWOOD_INTER_BROKER_LISTENER_NAME: CONTAINERS
  SAPWOOD_HTTP_LISTENER: ":9644"

services:
  broker-1:
    <<: *broker
    environment:
      <<: *settings
      SAPWOOD_NODE_ID: "1"
      SAPWOOD_ADVERTISED_LISTENERS: CONTAINERS://broker-1:19092,HOST://127.0.0.1:9092
      SAPWOOD_LISTENERS: CONTAINERS://:19092,CONTROLLER://:19093,HOST://:9092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["broker-1:/var/lib/sapwood"]

  broker-2:
    <<: *broker
    environment:
      <<: *settings
      SAPWOOD_NODE_ID: "2"
      SAPWOOD_ADVERTISED_LISTENERS: CONTAINERS://broker-2:19092,HOST://127.0.0.1:9093
      SAPWOOD_LISTENERS: CONTAINERS://:19092,CONTROLLER://:19093,HOST://:9093
    ports: ["127.0.0.1:9093:9093", "127.0.0.1:9645:9644"]
    volumes: ["broker-2:/var/lib/sapwood"]

  broker-3:
    <<: *broker
    environment:
      <<: *settings
      SAPWOOD_NODE_ID: "3"
      SAPWOOD_ADVERTISED_LISTENERS: CONTAINERS://broker-3:19092,HOST://127.0.0.1:9094
      SAPWOOD_LISTENERS: CONTAINERS://:19092,CONTROLLER://:19093,HOST://:9094
    ports: ["127.0.0.1:9094:9094", "127.0.0.1:9646:9644"]
    volumes: ["broker-3:/var/lib/sapwood"]

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro,z
      - ../prometheus/sapwood.rules.yml:/etc/prometheus/sapwood.rules.yml:ro,z
      - prometheus:/prometheus

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/sapwood.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/datasource.yaml:/etc/grafana/provisioning/datasources/sapwood.yaml:ro,z
      - ./grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/sapwood.yaml:ro,z
      - ../grafana/sapwood.json:/etc/grafana/dashboards/sapwood.json:ro,z

volumes:
  broker-1:
  broker-2:
  broker-3:
  prometheus:
