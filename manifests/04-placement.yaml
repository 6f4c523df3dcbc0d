# Task placement with node labels, affinity, tolerations and priority.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: nightly
value: 120000
description: Batch work that may push other batch work aside.
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: placed
spec:
  type: Service
  replicas: 2
  priorityClassName: nightly
  template:
    spec:
      terminationGracePeriodSeconds: 1
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/hostname, operator: NotIn, values: [n1]}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 10
              preference:
                matchExpressions:
                  - {key: kubernetes.io/hostname, operator: In, values: [n3]}
      tolerations:
        - {key: dedicated, operator: Equal, value: night, effect: NoSchedule}
        - {key: gantry.dev/unconfined, operator: Exists}
      containers:
        - name: main
          command: [sleep, infinity]
          resources:
            requests: {cpu: 20m, memory: 8Mi}
