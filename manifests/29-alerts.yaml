# Alerts for a failing job. The receiver here is a job that prints each notification. Receivers can also be Slack,
# email or Alertmanager (docs/operations/alerting.md).
#   gantry logs job/inbox          gantry describe job/sinks
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: sinks}
spec:
  backoffLimit: 0
  notify:
    - on: [Failed]                # the default also includes Stuck, Late and Recovered
      webhook: {url: http://inbox/cgi-bin/print}
  template:
    spec:
      containers: [{name: main, command: ["false"]}]
---
apiVersion: v1
kind: Service
metadata: {name: inbox}
spec:
  selector: {app: inbox}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: inbox}
spec:
  type: Service
  template:
    metadata:
      labels: {app: inbox}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: main
          image: busybox
          command:
            - sh
            - -c
            - |
              mkdir -p /www/cgi-bin && touch /messages
              printf '#!/bin/sh\nhead -c "$CONTENT_LENGTH" >> /messages\necho >> /messages\nprintf "Status: 204\\r\\n\\r\\n"\n' > /www/cgi-bin/print
              chmod +x /www/cgi-bin/print
              httpd -p "$PORT" -h /www && exec tail -f /messages
          ports: [{name: http, containerPort: 80, hostPort: 0}]
          readinessProbe: {tcpSocket: {port: http}, periodSeconds: 1}
