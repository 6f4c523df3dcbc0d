# Service: a shop that runs alongside CPU-hungry batch work. The shop is in a higher priority band, so it preempts batch
# tasks, which resume when capacity is free again. The shop stays responsive, because a task is guaranteed the CPU time
# that it requests, regardless of other load.
#   gantry apply -f docs/examples/sharing-nodes/service.yaml && gantry logs -f job/visitor
#   gantry scale job shop --replicas 4
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: crunch}
spec:
  type: Batch
  completions: 1000
  parallelism: 100                   # more than fit: the rest wait
  priorityClassName: best-effort
  template:
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: main
          image: busybox
          command: [awk, 'BEGIN { for (n = 0; n < 1e8; n++) sum += n % 7; print sum }']
          resources: {requests: {cpu: 400m, memory: 8Mi}, limits: {cpu: 400m}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: shop}
spec:
  type: Service
  replicas: 2
  priorityClassName: production
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'mkdir -p /www && echo welcome >/www/index.html && exec httpd -f -p "$PORT" -h /www']
          ports: [{name: http, containerPort: 80, hostPort: 0}]
          readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 1}
          resources: {requests: {cpu: 500m, memory: 16Mi}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: visitor}
spec:
  type: Service
  priorityClassName: production
  template:
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: main
          image: busybox
          command:
            - sh
            - -c
            - |
              while sleep 1; do
                read -r before _ </proc/uptime
                for visit in $(seq 20); do wget -q -O /dev/null http://shop/ || echo "nobody answers"; done
                read -r after _ </proc/uptime
                echo "$before $after" | awk '{ printf "answered in %.0f ms\n", ($2 - $1) * 1000 / 20 }'
              done
          resources: {requests: {cpu: 200m, memory: 16Mi}}
