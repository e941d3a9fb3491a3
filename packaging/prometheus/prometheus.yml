# List every control plane in both jobs. For one that runs with --tls, add to both:
#   scheme: https
#   tls_config: { ca_file: control-plane-ca.pem }
global:
  scrape_interval: 30s
  evaluation_interval: 30s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: belay
    static_configs:
      - targets: ['127.0.0.1:7717']

  - job_name: belay-databases
    metrics_path: /api/v1/metrics
    # Keeps the database's namespace if service discovery adds a label of that name.
    honor_labels: true
    authorization:
      credentials_file: belay.token
    static_configs:
      - targets: ['127.0.0.1:7717']
