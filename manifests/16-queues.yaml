# Two teams share a cluster. Each queue is guaranteed half of it, and borrows what the other leaves idle.
apiVersion: gantry.dev/v1
kind: Queue
metadata:
  name: research
spec:
  guaranteed: {cpu: 500m}
---
apiVersion: gantry.dev/v1
kind: Queue
metadata:
  name: web
spec:
  guaranteed: {cpu: 500m}
  limit: {cpu: 800m}
---
# This job requests the capacity of both queues, and returns the borrowed part when the other queue needs it.
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: training
spec:
  queue: research
  completions: 20
  template:
    spec: {containers: [{name: main, command: [sleep, "2"], resources: {requests: {cpu: 100m}}}]}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: checkout
spec:
  type: Service
  queue: web
  replicas: 3
  template:
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, command: [sleep, infinity], resources: {requests: {cpu: 100m}}}]
