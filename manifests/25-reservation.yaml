# Reserves capacity for a nightly report. Batch and best-effort tasks may borrow it; other production tasks cannot use it.
apiVersion: gantry.dev/v1
kind: Reservation
metadata:
  name: report
spec:
  count: 2
  resources: {cpu: 200m, memory: 64Mi}
  # from: "02:00"        # daily; or a timestamp such as 2027-01-31T02:00:00Z. Defaults to now
  # until: "04:00"
---
# The label assigns the job to the reservation, so its tasks start immediately even if the cluster is full.
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: report
spec:
  completions: 4
  parallelism: 2
  priorityClassName: production
  template:
    metadata:
      labels: {gantry.dev/reservation: report}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          command: [sh, -c, 'echo "page $GANTRY_TASK_INDEX"; sleep 1']
          resources:
            requests: {cpu: 200m, memory: 32Mi}
