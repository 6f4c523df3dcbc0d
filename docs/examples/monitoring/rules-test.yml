rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'gantry_job_info{namespace="shop", job_name="web", type="Service"}', values: 1x20}
      - {series: 'gantry_job_wanted_tasks{namespace="shop", job_name="web"}', values: 3x20}
      - {series: 'gantry_job_ready_tasks{namespace="shop", job_name="web"}', values: 3x4 2x16}
      - {series: 'kube_node_status_condition{node="n1", condition="Ready", status="true"}', values: 1x5 0x15}
      - {series: 'kube_node_status_condition{node="n2", condition="GPUsHealthy", status="false"}', values: 0x5 1x15}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="web-0-0", container="main"}', values: 0+1x20}
      - {series: 'gantry_probe_up{namespace="shop", probe="cart"}', values: 1x4 0x16}
      - {series: 'gantry_probe_budget_left{namespace="shop", probe="cart"}', values: 0.4x9 -0.1x11}
    alert_rule_test:
      - {eval_time: 10m, alertname: JobNotReady, exp_alerts: []}
      - eval_time: 16m
        alertname: JobNotReady
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, job_name: web}
            exp_annotations:
              summary: shop/web has had too few ready tasks for ten minutes
              command: gantry why job/web -n shop
      - eval_time: 9m
        alertname: NodeNotReady
        exp_alerts:
          - exp_labels: {severity: critical, node: n1, condition: Ready, status: 'true'}
            exp_annotations: {summary: node n1 is not ready, command: gantry timeline node/n1}
      - eval_time: 9m
        alertname: GPUsOutOfService
        exp_alerts:
          - exp_labels: {severity: warning, node: n2, condition: GPUsHealthy, status: 'false'}
            exp_annotations: {summary: node n2 has GPUs that are out of service, command: gantry describe node/n2}
      - eval_time: 16m
        alertname: CrashLooping
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: web-0-0, container: main}
            exp_annotations:
              summary: container main of shop/web-0-0 keeps restarting
              command: gantry logs task/web-0-0 -n shop --previous
      - {eval_time: 5m, alertname: ProbeDown, exp_alerts: []}
      - eval_time: 6m
        alertname: ProbeDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, probe: cart}
            exp_annotations: {summary: shop/cart is not responding, command: gantry describe probe/cart -n shop}
      - {eval_time: 9m, alertname: ProbeBudgetSpent, exp_alerts: []}
      - eval_time: 10m
        alertname: ProbeBudgetSpent
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, probe: cart}
            exp_annotations:
              summary: shop/cart has missed its 30-day availability objective
              command: gantry describe probe/cart -n shop
