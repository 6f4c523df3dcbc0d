# A ResourceQuota for a namespace, and a LimitRange with default requests. Both apply to the tasks of jobs and to Pods.
#   kubectl -n workshop describe quota,limits
apiVersion: v1
kind: Namespace
metadata:
  name: workshop
---
apiVersion: v1
kind: ResourceQuota
metadata:
  name: team
  namespace: workshop
spec:
  hard:
    pods: "4"
    requests.cpu: "1"
    requests.memory: 512Mi
    count/jobs.gantry.dev: "2"
---
apiVersion: v1
kind: LimitRange
metadata:
  name: usual
  namespace: workshop
spec:
  limits:
    - type: Container
      defaultRequest: {cpu: 20m, memory: 16Mi}
      default: {memory: 64Mi}
      max: {memory: 256Mi}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: lathe
  namespace: workshop
spec:
  type: Service
  replicas: 3
  template:
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: main
          command: [sleep, 1d]
