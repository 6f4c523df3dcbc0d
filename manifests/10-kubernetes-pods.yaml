# Standard Kubernetes kinds: a Pod that serves a ConfigMap and a Secret behind a Service, and a Pod that calls the
# Service by name. Every Pod is also a task (kubectl get pods, gantry get tasks).
apiVersion: v1
kind: ConfigMap
metadata:
  name: greeting
data:
  index.html: hello from a ConfigMap
---
apiVersion: v1
kind: Secret
metadata:
  name: door
data:
  code: MTIzNA==
---
apiVersion: v1
kind: Service
metadata:
  name: greeter
spec:
  selector: {app: greeter}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: v1
kind: Pod
metadata:
  name: greeter
  labels: {app: greeter}
spec:
  terminationGracePeriodSeconds: 1
  tolerations:
    - {key: gantry.dev/unconfined, operator: Exists}
  volumes:
    - name: pages
      configMap: {name: greeting}
    - name: door
      secret: {secretName: door}
  containers:
    - name: web
      image: busybox
      command: [httpd, -f, -p, "8085", -h, /pages]
      ports:
        - {name: http, containerPort: 8085}
      env:
        - name: CODE
          valueFrom:
            secretKeyRef: {name: door, key: code}
      volumeMounts:
        - {name: pages, mountPath: /pages}
        - {name: door, mountPath: /door, readOnly: true}
      readinessProbe:
        httpGet: {path: /index.html, port: http}
        periodSeconds: 1
      livenessProbe:
        tcpSocket: {port: http}
      resources:
        requests: {cpu: 10m, memory: 8Mi}
        limits: {memory: 32Mi}
---
apiVersion: v1
kind: Pod
metadata:
  name: asker
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  tolerations:
    - {key: gantry.dev/unconfined, operator: Exists}
  containers:
    - name: ask
      image: busybox
      command:
        - sh
        - -c
        - until wget -qO- http://greeter/index.html; do sleep 1; done
