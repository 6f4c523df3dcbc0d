# An Ingress that routes HTTP requests for one host to a Service. It is served on port 80 of every node.
#   gantry get ingress harbour              curl -H 'Host: harbour.example' http://ADDRESS/
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: harbour
spec:
  rules:
    - host: harbour.example
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: harbour, port: {number: 80}}}}
---
apiVersion: v1
kind: Service
metadata:
  name: harbour
spec:
  selector: {app: harbour}
  ports:
    - {port: 80, targetPort: http}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: harbour
spec:
  type: Service
  replicas: 2
  template:
    metadata:
      labels: {app: harbour}
    spec:
      hostNetwork: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'mkdir -p /www && echo "$GANTRY_TASK_NAME" > /www/index.html && exec httpd -f -p 8080 -h /www']
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 1}
