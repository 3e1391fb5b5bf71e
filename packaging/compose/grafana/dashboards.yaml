apiVersion: 1
providers:
  - name: Sapwood
    type: file
    options:
      path: /etc/grafana/dashboards
