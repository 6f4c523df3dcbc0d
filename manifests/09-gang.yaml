# Gang scheduling: the four tasks are placed together or not at all, close to each other if nodes have topology labels.
# While the whole gang does not fit, it holds no resources.
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: simulation
spec:
  type: Batch
  completions: 4
  gang: {minMember: 4}
  template:
    spec:
      terminationGracePeriodSeconds: 1
      tolerations:
        - {key: gantry.dev/unconfined, operator: Exists}
      containers:
        - name: rank
          command: [sh, -c, 'echo "rank $GANTRY_TASK_INDEX of 4"; sleep 1']
          resources:
            requests: {cpu: 20m, memory: 8Mi}
