# A service with three replicas. It needs no image: its tasks see the node's /usr, read-only.
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: web
spec:
  type: Service
  replicas: 3
  template:
    metadata:
      labels: {app: web}
    spec:
      terminationGracePeriodSeconds: 2
      # On a machine that lacks the privileges for containers, tasks run as plain processes, and nodes have this taint.
      tolerations:
        - {key: gantry.dev/unconfined, operator: Exists}
      containers:
        - name: main
          command:
            - sh
            - -c
            - |
              trap 'echo bye; exit 0' TERM
              echo "task $GANTRY_TASK_NAME serves on node $GANTRY_NODE_NAME"
              beat=0
              while true; do beat=$((beat + 1)); echo "beat $beat"; sleep 1; done
          resources:
            requests: {cpu: 50m, memory: 16Mi}
            limits: {memory: 64Mi}
