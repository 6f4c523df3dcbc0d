# Synthetic monitoring: measures a service's availability as its clients see it. See `gantry describe probe/kiosk`.
apiVersion: gantry.dev/v1
kind: Probe
metadata: {name: kiosk}
spec:
  http: {url: http://kiosk/, text: open}
  periodSeconds: 5
  objective: 99.9%              # share of successful checks over 30 days
---
apiVersion: v1
kind: Service
metadata: {name: kiosk}
spec:
  selector: {app: kiosk}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: kiosk}
spec:
  type: Service
  template:
    metadata:
      labels: {app: kiosk}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'mkdir -p /www && echo open > /www/index.html && exec httpd -f -p "$PORT" -h /www']
          ports: [{name: http, containerPort: 80, hostPort: 0}]
          readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 1}
