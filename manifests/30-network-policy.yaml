# Network policies: the namespace denies all inbound connections, except from the clerk to the safe.
#   gantry logs -n vault job/clerk         gantry logs -n vault job/burglar
apiVersion: v1
kind: Namespace
metadata: {name: vault}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: nobody, namespace: vault}
spec:
  podSelector: {}                       # all Pods of the namespace
  policyTypes: [Ingress]                # no ingress rules, so all inbound traffic is denied
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: clerks, namespace: vault}
spec:
  podSelector: {matchLabels: {app: safe}}
  ingress:
    - from: [{podSelector: {matchLabels: {app: clerk}}}]
      ports: [{port: http}]
---
apiVersion: v1
kind: Service
metadata: {name: safe, namespace: vault}
spec: {selector: {app: safe}, ports: [{port: 80, targetPort: http}]}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: safe, namespace: vault}
spec:
  type: Service
  template:
    metadata: {labels: {app: safe}}
    spec:
      hostNetwork: false                # policies identify a task by its own IP address
      terminationGracePeriodSeconds: 1
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'echo gold > /tmp/index.html; exec httpd -f -p 8080 -h /tmp']
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: clerk, namespace: vault}
spec:
  type: Batch
  template:
    metadata: {labels: {app: clerk}}
    spec:
      hostNetwork: false
      containers:
        - {name: main, image: busybox, command: [sh, -c, 'until wget -q -O - http://safe/index.html; do sleep 1; done']}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: burglar, namespace: vault}
spec:
  type: Batch
  template:
    metadata: {labels: {app: burglar}}
    spec:
      hostNetwork: false
      containers:
        - {name: main, image: busybox, command: [sh, -c, 'for try in 1 2 3; do nc -w 2 safe 80 < /dev/null && exit 1; sleep 1; done; echo nothing']}
