# A standard Deployment. Gantry runs it as a job of the same name, whose tasks are the Deployment's Pods.
#   kubectl rollout status deploy/bakery          kubectl set env deploy/bakery BREAD=rye          gantry undo deploy/bakery
#   gantry why deploy/bakery                      gantry tree deploy/bakery
apiVersion: apps/v1
kind: Deployment
metadata:
  name: bakery
spec:
  replicas: 2
  selector:
    matchLabels: {app: bakery}
  template:
    metadata:
      labels: {app: bakery}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'mkdir -p /www && echo "$BREAD" > /www/index.html && exec httpd -f -p 8080 -h /www']
          env:
            - {name: BREAD, value: wheat}
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata:
  name: bakery
spec:
  selector: {app: bakery}
  ports:
    - {name: http, port: 80, targetPort: http}
