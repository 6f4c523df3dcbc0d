# Alerting rules. Each alert says what is wrong and which command shows details. Test them with `promtool test rules rules-test.yml`.
groups:
  - name: gantry
    rules:
      - alert: JobNotReady
        expr: gantry_job_ready_tasks < gantry_job_wanted_tasks and on (namespace, job_name) gantry_job_info{type="Service"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.job_name }} has had too few ready tasks for ten minutes"
          command: "gantry why job/{{ $labels.job_name }} -n {{ $labels.namespace }}"
      - alert: RequestsFailing
        expr: gantry_job_condition{condition="RequestsFailing", status="true"} == 1
        labels: {severity: critical}
        annotations:
          summary: "requests to {{ $labels.namespace }}/{{ $labels.job_name }} are failing"
          command: "gantry why job/{{ $labels.job_name }} -n {{ $labels.namespace }}"
      - alert: UpdateStuck
        expr: gantry_job_condition{condition="Progressing", status="false"} == 1
        labels: {severity: critical}
        annotations:
          summary: "the update of {{ $labels.namespace }}/{{ $labels.job_name }} is not making progress"
          command: "gantry undo job/{{ $labels.job_name }} -n {{ $labels.namespace }}"
      - alert: BatchFailed
        expr: gantry_job_condition{condition="Failed", status="true"} == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.job_name }} has failed"
          command: "gantry logs job/{{ $labels.job_name }} -n {{ $labels.namespace }} --since 1h"
      - alert: CrashLooping
        expr: increase(kube_pod_container_status_restarts_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "container {{ $labels.container }} of {{ $labels.namespace }}/{{ $labels.pod }} keeps restarting"
          command: "gantry logs task/{{ $labels.pod }} -n {{ $labels.namespace }} --previous"
      - alert: NodeNotReady
        expr: kube_node_status_condition{condition="Ready", status="true"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "node {{ $labels.node }} is not ready"
          command: "gantry timeline node/{{ $labels.node }}"
      - alert: GPUsOutOfService
        expr: kube_node_status_condition{condition="GPUsHealthy", status="false"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} has GPUs that are out of service"
          command: "gantry describe node/{{ $labels.node }}"
      - alert: ProbeDown
        expr: gantry_probe_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.probe }} is not responding"
          command: "gantry describe probe/{{ $labels.probe }} -n {{ $labels.namespace }}"
      - alert: ProbeBudgetSpent
        expr: gantry_probe_budget_left < 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.probe }} has missed its 30-day availability objective"
          command: "gantry describe probe/{{ $labels.probe }} -n {{ $labels.namespace }}"
      - alert: CertificateEnds
        expr: min by (certificate) (certificate_not_after_seconds) - time() < 7 * 86400
        labels: {severity: critical}
        annotations:
          summary: "certificate {{ $labels.certificate }} expires within a week"
          command: "gantry status"
