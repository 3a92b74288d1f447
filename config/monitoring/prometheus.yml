# A Prometheus configuration for one cluster on three servers. See docs/operate/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

# Prometheus only evaluates the rules. To be notified, name an Alertmanager:
#alerting:
#  alertmanagers:
#    - static_configs:
#        - targets: ["localhost:9093"]

# The rules and the dashboard select the jobs whose names start with "odradek".
# Give each cluster its own value of the label "cluster".
scrape_configs:
  # odradek.metrics.port, or the ports of odradek up --metrics-port
  - job_name: odradek-brokers
    static_configs:
      - targets: ["kafka1:9404", "kafka2:9404", "kafka3:9404"]
        labels:
          cluster: main

  # metricsProvider.httpPort. Remove this job for odradek up, whose nodes report both parts on one port.
  - job_name: odradek-members
    static_configs:
      - targets: ["kafka1:7000", "kafka2:7000", "kafka3:7000"]
        labels:
          cluster: main
