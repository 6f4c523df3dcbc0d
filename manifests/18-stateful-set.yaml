# A StatefulSet: Pods with stable names (diary-0 to diary-2) and their own volumes. Each appends a line to its volume when it starts.
#   kubectl rollout status sts/diary              kubectl get pods,pvc -l app=diary
#   kubectl exec diary-2 -- cat /data/pages       # one line for each start; try kubectl delete pod diary-2
#   kubectl exec diary-0 -- wget -qO- http://diary-2.diary:8080/pages
apiVersion: v1
kind: Service
metadata:
  name: diary
spec:
  clusterIP: None
  selector: {app: diary}
  ports:
    - {name: http, port: 8080}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: diary
spec:
  serviceName: diary
  replicas: 3
  selector:
    matchLabels: {app: diary}
  template:
    metadata:
      labels: {app: diary}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'echo "$(hostname) writes" >> /data/pages && exec httpd -f -p 8080 -h /data']
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe: {httpGet: {path: /pages, port: http}, periodSeconds: 1}
          volumeMounts:
            - {name: pages, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: pages
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 16Mi}}
