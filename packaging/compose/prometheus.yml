# The Prometheus configuration of cluster.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - sapwood.rules.yml

scrape_configs:
  - job_name: sapwood
    static_configs:
      - targets: ["broker-1:9644", "broker-2:9644", "broker-3:9644"]
