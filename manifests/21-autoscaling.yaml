# Horizontal autoscaling of a Deployment, equivalent to `kubectl autoscale deploy/ferry --min=2 --max=4 --cpu-percent=60`.
#   kubectl get hpa ferry -w          kubectl describe hpa ferry
# The target can be any scalable kind, such as a job: scaleTargetRef {apiVersion: gantry.dev/v1, kind: Job, name: …}.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ferry
spec:                                 # no replicas field: the autoscaler sets it
  selector:
    matchLabels: {app: ferry}
  template:
    metadata:
      labels: {app: ferry}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: httpd
          image: busybox
          command: [httpd, -f, -p, "8080"]
          resources: {requests: {cpu: 50m, memory: 16Mi}}     # utilization is measured against these requests
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: ferry
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: ferry}
  minReplicas: 2
  maxReplicas: 4
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 60}
