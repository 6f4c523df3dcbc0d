# The receivers of Prometheus' alerts, and of the notifications that jobs and Probes send with
# `notify: [{alertmanager: {url: http://alertmanager.monitoring.svc:9093}}]`.
route: {receiver: people, group_by: [alertname, namespace], group_wait: 10s}
receivers:
  # Add slack_configs, email_configs or webhook_configs: https://prometheus.io/docs/alerting/latest/configuration/
  - name: people
