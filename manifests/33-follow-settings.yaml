# A change to the ConfigMap starts a rolling update, as a new image would, and is rolled back if the update fails.
#   gantry patch configmap lantern -p '{"data":{"colour":"green"}}'; gantry rollout status job/lantern
#   gantry history job/lantern      gantry undo job/lantern
apiVersion: v1
kind: ConfigMap
metadata:
  name: lantern
data:
  colour: red
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: lantern
spec:
  type: Service
  replicas: 2
  update: {follow: settings, maxUnavailable: 1, release: {steps: [{replicas: 100%}]}}
  template:
    metadata:
      labels: {app: lantern}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'echo "lit in $COLOUR"; exec sleep 1d']
          env:
            - {name: COLOUR, valueFrom: {configMapKeyRef: {name: lantern, key: colour}}}
          resources:
            requests: {cpu: 10m, memory: 8Mi}
            limits: {memory: 32Mi}
