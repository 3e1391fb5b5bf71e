# One broker, for development. It has no authentication, so its ports are published on the loopback address only.
#
#   docker compose --file packaging/compose/single.yaml up
#
# Clients on this machine connect to 127.0.0.1:9092, and other containers to broker:19092. The console is at http://127.0.0.1:9644/.
# IMAGE names the image; docs/operating/installing.md explains how to get one.
name: sapwood-single

services:
  broker:
    image: ${IMAGE:-localhost/sapwood}
    restart: unless-stopped
    stop_grace_period: 1m
    environment:
      SAPWOOD_LISTENERS: CONTAINERS://:19092,HOST://:9092
      SAPWOOD_ADVERTISED_LISTENERS: CONTAINERS://broker:19092,HOST://127.0.0.1:9092
      SAPWOOD_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,HOST:PLAINTEXT
      SAPWOOD_INTER_BROKER_LISTENER_NAME: CONTAINERS
      SAPWOOD_HTTP_LISTENER: ":9644"
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data:/var/lib/sapwood"]

volumes:
  data:
