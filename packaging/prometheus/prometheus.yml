# A Prometheus configuration for Sapwood. `sapwood generate prometheus-config --target HOST:PORT` writes it for your brokers.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

# Created by: sapwood generate alerts --file sapwood.rules.yml
rule_files:
  - sapwood.rules.yml

scrape_configs:
  - job_name: sapwood
    # The http.listener of each broker and controller. By default, it listens on the loopback address only.
    static_configs:
      - targets: ["127.0.0.1:9644"]
