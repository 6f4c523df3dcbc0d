# A web server from an image. Each task uses port 8080 of its node, so a node runs at most one.
#   curl http://<address of a node>:8080        (gantry get nodes -o wide)
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: hello
  labels: {tier: front}
spec:
  type: Service
  replicas: 2
  priorityClassName: production
  update: {maxUnavailable: 1, maxSurge: 0, minReadySeconds: 1}
  template:
    metadata:
      labels: {app: hello}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'mkdir -p /www && echo "hello from $GANTRY_TASK_NAME" > /www/index.html && exec httpd -f -v -p 8080 -h /www']
          ports:
            - {name: http, containerPort: 8080}
          resources:
            requests: {cpu: 50m, memory: 16Mi}
            limits: {cpu: 500m, memory: 64Mi}
