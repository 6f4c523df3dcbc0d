# Readiness and liveness probes: the task is ready only while it responds, and is restarted when it stops responding.
#   gantry get tasks      READY 1/1 a few seconds after Running
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: probed
spec:
  type: Service
  replicas: 1
  template:
    metadata:
      labels: {app: probed}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'mkdir -p /www && sleep 2 && echo ok > /www/health && exec httpd -f -p 8087 -h /www']
          ports:
            - {name: http, containerPort: 8087}
          startupProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 5
          readinessProbe:
            exec: {command: [cat, /www/health]}
            periodSeconds: 2
          resources:
            requests: {cpu: 50m, memory: 16Mi}
            limits: {cpu: 500m, memory: 64Mi}
