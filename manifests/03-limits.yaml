# Resource limits: the first task is throttled to 0.3 cores, and the second is killed (OOMKilled, exit code 137).
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: throttled
spec:
  type: Service
  replicas: 1
  template:
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'while true; do :; done']
          resources:
            limits: {cpu: 300m, memory: 32Mi, pids: "16"}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: eater
spec:
  type: Batch
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: main
          image: busybox
          # awk allocates 100 MB, which exceeds the memory limit below.
          command: [awk, 'BEGIN { s = "0123456789"; while (length(s) < 100000000) s = s s; print length(s) }']
          resources:
            limits: {memory: 32Mi}
