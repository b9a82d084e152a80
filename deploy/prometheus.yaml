# Prometheus for the cluster of docs/security.md. Paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: quolite
    # List only members: a guest that is switched off would fire QuoliteNodeDown. The members report on their guests.
    static_configs:
      - targets: ["localhost:4001", "localhost:4003", "localhost:4005"]
    # Without -http-cert, leave out scheme and tls_config.
    scheme: https
    tls_config:
      ca_file: ca.pem
      # With -http-verify-client:
      # cert_file: prometheus.pem
      # key_file: prometheus-key.pem
    # Without -auth, leave out basic_auth. The user needs the permission status.
    basic_auth:
      username: prometheus
      password_file: prometheus-password
