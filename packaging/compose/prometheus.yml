# The Prometheus configuration of cluster.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - sapwood.rules.yml

scrape_configs:
  - job_name: sapwood
    # The alerts link to the runbooks at `instance`, so it is the address that a browser on this machine can reach.
    static_configs:
      - {targets: ["broker-1:9644"], labels: {instance: "127.0.0.1:9644"}}
      - {targets: ["broker-2:9644"], labels: {instance: "127.0.0.1:9645"}}
      - {targets: ["broker-3:9644"], labels: {instance: "127.0.0.1:9646"}}
