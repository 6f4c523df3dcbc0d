# Gateway API: a Gateway with its own address, and a route that splits traffic 90:10 between two Services.
#   kubectl get gateway,httproute           curl -H 'Host: beacon.example' http://ADDRESS/
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: beacon
spec:
  gatewayClassName: gantry
  listeners:
    - {name: http, port: 80, protocol: HTTP}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: beacon
spec:
  parentRefs: [{name: beacon}]
  hostnames: [beacon.example]
  rules:
    - backendRefs:
        - {name: beacon, port: 80, weight: 9}
        - {name: beacon-next, port: 80, weight: 1}
    - matches: [{headers: [{name: x-version, value: next}]}]
      backendRefs: [{name: beacon-next, port: 80}]
---
apiVersion: v1
kind: Service
metadata:
  name: beacon
spec:
  selector: {app: beacon}
  ports:
    - {port: 80, targetPort: http}
---
apiVersion: v1
kind: Service
metadata:
  name: beacon-next
spec:
  selector: {app: beacon-next}
  ports:
    - {port: 80, targetPort: http}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: beacon
spec:
  type: Service
  template:
    metadata:
      labels: {app: beacon}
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
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: beacon-next
spec:
  type: Service
  template:
    metadata:
      labels: {app: beacon-next}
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
