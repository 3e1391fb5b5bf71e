# One broker with an S3 server, to try tiered storage, backups and a restore (docs/guides/tiered-storage.md). The broker has no
# authentication, so all ports are published on the loopback address only.
#
#   docker compose --file packaging/compose/tiered.yaml up
#
# To lose the broker's disk, and restore it from the bucket:
#
#   docker compose --file packaging/compose/tiered.yaml rm --stop --force broker
#   docker volume rm sapwood-tiered_data
#   docker compose --file packaging/compose/tiered.yaml run --rm broker server restore
#   docker compose --file packaging/compose/tiered.yaml up
#
# Clients on this machine connect to 127.0.0.1:9092, and other containers to broker:19092. The console is at http://127.0.0.1:9644/,
# and the S3 server at http://127.0.0.1:8333/. IMAGE names the broker's image; docs/operating/installing.md explains how to get one.
name: sapwood-tiered

services:
  broker:
    extends: {file: single.yaml, service: broker}
    environment:
      SAPWOOD_REMOTE_STORE_URL: s3://records/sapwood
      SAPWOOD_REMOTE_STORE_ENDPOINT: http://store:8333
      SAPWOOD_REMOTE_STORE_ACCESS_KEY: &access-key sapwood
      SAPWOOD_REMOTE_STORE_SECRET_KEY: &secret-key only-for-development
    depends_on:
      store: {condition: service_healthy}

  store:
    image: docker.io/chrislusf/seaweedfs:4.18
    restart: unless-stopped
    command: >-
      server -dir=/data -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.peers=none -master.telemetry=false
      -master.volumePreallocate=false -master.volumeSizeLimitMB=1024 -volume.max=1000 -s3 -s3.ip.bind=0.0.0.0 -s3.port.iceberg=0
    environment:
      AWS_ACCESS_KEY_ID: *access-key
      AWS_SECRET_ACCESS_KEY: *secret-key
    # The check also creates the bucket, which is a directory of the filer.
    healthcheck:
      test: >-
        bucket=http://127.0.0.1:8888/buckets/records/;
        { wget -qO /dev/null $$bucket || wget -qO /dev/null --post-data= --header Content-Type: $$bucket; } &&
        wget -qO /dev/null http://127.0.0.1:8333/healthz
      interval: 2s
      start_period: 1m
    ports: ["127.0.0.1:8333:8333"]
    volumes: ["store:/data"]

volumes:
  data:
  store:
