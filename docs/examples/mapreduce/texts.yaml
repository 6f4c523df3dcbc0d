# Two volumes on different nodes, each with a part of the input. The tasks only give you a place to copy files to.
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: texts}
spec:
  type: Service
  replicas: 2
  identity:
    order: Parallel
    volumeClaimTemplates:
      - metadata: {name: data}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 256Mi}}}
  template:
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - {name: main, image: busybox, command: [sleep, infinity], volumeMounts: [{name: data, mountPath: /input}]}
