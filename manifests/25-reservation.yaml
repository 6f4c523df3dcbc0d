# Room for the nightly report, set aside on nodes: batch and best-effort work may borrow it, production cannot take it.
apiVersion: gantry.dev/v1
kind: Reservation
metadata:
  name: report
spec:
  count: 2
  resources: {cpu: 200m, memory: 64Mi}
  # from: "02:00"        # each day; or a time such as 2027-01-31T02:00:00Z. Without, from now on
  # until: "04:00"
---
# Its tasks start at once, however full the cell is: the label says whose room they use.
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
