# A batch job with ten indexes, three at a time. Each index must succeed once; the job retries up to six failures in total.
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: squares
spec:
  type: Batch
  completions: 10
  parallelism: 3
  backoffLimit: 6
  activeDeadlineSeconds: 600
  template:
    spec:
      terminationGracePeriodSeconds: 1
      tolerations:
        - {key: gantry.dev/unconfined, operator: Exists}
      containers:
        - name: main
          command: [sh, -c, 'echo "$GANTRY_TASK_INDEX squared is $((GANTRY_TASK_INDEX * GANTRY_TASK_INDEX))"']
          resources:
            requests: {cpu: 20m, memory: 8Mi}
