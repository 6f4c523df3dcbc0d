# Autoscaling by request rate: one task for every five requests per second, and scale to zero when idle.
#   gantry exec miller-0-0 -- wget -q -O - http://mill/cgi-bin/grind        the first request waits for a task
#   gantry why job/mill          gantry get events -w
apiVersion: v1
kind: Service
metadata:
  name: mill
spec:
  selector: {app: mill}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: mill
spec:
  type: Service
  scale:
    min: 0
    max: 4
    idleAfter: 1m                     # scale to zero after this long without a connection
    cpu: 80%                          # target utilization; the metric that needs the most replicas wins
    perReplica: {requests_per_second: 5}                # the rate of the counter requests_total, which each task exports
    metrics: {port: http, path: /cgi-bin/metrics}       # where to scrape that counter
    behavior: {scaleDown: {stabilizationWindowSeconds: 60}}
  template:
    metadata:
      labels: {app: mill}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          resources: {requests: {cpu: 100m, memory: 16Mi}}
          command:
            - sh
            - -c
            - |
              mkdir -p /www/cgi-bin && cd /www/cgi-bin && : > /www/requests
              head='printf "Content-Type: text/plain\r\n\r\n"'
              printf '#!/bin/sh\necho >> /www/requests\n%s\necho "ground by $GANTRY_TASK_NAME"\n' "$head" > grind
              printf '#!/bin/sh\n%s\necho "requests_total $(wc -l < /www/requests)"\n' "$head" > metrics
              chmod +x grind metrics && exec httpd -f -p "$PORT" -h /www
          ports: [{name: http, containerPort: 80, hostPort: 0}]
          readinessProbe: {httpGet: {path: /cgi-bin/metrics, port: http}, periodSeconds: 1}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: miller
spec:
  type: Service
  template:
    spec:
      terminationGracePeriodSeconds: 0
      hostNetwork: false
      containers: [{name: main, image: busybox, command: [sleep, "86400"]}]
