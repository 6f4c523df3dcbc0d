# The configuration of a Prometheus that runs in the cluster. It scrapes with its service account, whose permissions are in prometheus.yaml.
global:
  scrape_interval: 30s
rule_files: [rules.yml]
alerting:
  alertmanagers:
    # Without an Alertmanager, Prometheus only displays the alerts.
    - kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [monitoring]}}]
      relabel_configs:
        - {source_labels: [__meta_kubernetes_service_name], regex: alertmanager, action: keep}
scrape_configs:
  - job_name: apiserver
    scheme: https
    tls_config: &ca {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
    bearer_token_file: &token /var/run/secrets/kubernetes.io/serviceaccount/token
    kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [default]}}]
    relabel_configs:
      - {source_labels: [__meta_kubernetes_service_name], regex: kubernetes, action: keep}

  # The equivalent of kube-state-metrics. All API servers report the same values, so one target is enough.
  - job_name: kube-state-metrics
    scheme: https
    metrics_path: /metrics/state
    honor_labels: true
    tls_config: *ca
    bearer_token_file: *token
    static_configs: [{targets: ['kubernetes.default.svc:443']}]

  - job_name: cadvisor
    scheme: https
    tls_config: *ca
    bearer_token_file: *token
    kubernetes_sd_configs: [{role: node}]
    relabel_configs:
      - {target_label: __address__, replacement: 'kubernetes.default.svc:443'}
      - {source_labels: [__meta_kubernetes_node_name], target_label: node}
      - source_labels: [__meta_kubernetes_node_name]
        target_label: __metrics_path__
        replacement: /api/v1/nodes/$1/proxy/metrics/cadvisor

  # Pods with prometheus.io annotations, which most Helm charts set.
  - job_name: pods
    kubernetes_sd_configs: [{role: pod}]
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: 'true', action: keep}
      - source_labels: [__address__, __meta_kubernetes_pod_annotation_prometheus_io_port]
        regex: ([^:]+)(?::\d+)?;(\d+)
        replacement: $1:$2
        target_label: __address__
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
