# Service discovery: two web servers on dynamically allocated ports (with hostPort 0, the task reads its port from $PORT)
# behind one Service, and a client that resolves the Service's DNS name from any node.
#   gantry get svc,endpointslices          gantry logs job/visitor
#   gantry exec visitor-0-0 -- nslookup -type=srv _http._tcp.shop.default.svc.cluster.local
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  type: LoadBalancer                # also allocate an external address (EXTERNAL-IP)
  selector: {app: shop}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: shop
spec:
  type: Service
  replicas: 2
  template:
    metadata:
      labels: {app: shop}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'mkdir -p /www && echo "$GANTRY_TASK_NAME" > /www/index.html && exec httpd -f -p "$PORT" -h /www']
          ports:
            - {name: http, containerPort: 80, hostPort: 0}
          readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 1}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: visitor
spec:
  type: Service
  replicas: 1
  template:
    spec:
      terminationGracePeriodSeconds: 0
      # Give the task its own network namespace and IP address. By default it shares the node's network.
      hostNetwork: false
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'while sleep 1; do echo "served by $(wget -q -O - http://shop/)"; done']
