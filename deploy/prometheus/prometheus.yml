# Scrapes one node on this machine. docs/monitoring.md shows how to add TLS and a login.
global:
  scrape_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: holdfast
    static_configs:
      - targets: ["127.0.0.1:7070"]
