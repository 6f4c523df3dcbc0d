# A DaemonSet: one Pod on every node, including nodes that join later. Gantry runs it as a job of type PerNode with the same name.
#   kubectl rollout status ds/lighthouse          kubectl logs -l app=lighthouse --prefix          kubectl drain n2 --ignore-daemonsets
#   gantry describe job lighthouse                gantry why job/lighthouse                        gantry drain n2
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: lighthouse
spec:
  selector:
    matchLabels: {app: lighthouse}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 50%}
  template:
    metadata:
      labels: {app: lighthouse}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: watch
          image: busybox
          command: [sh, -c, 'while :; do echo "$NODE $(cat /proc/loadavg)"; sleep 10; done']
          env:
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources: {requests: {cpu: 10m, memory: 8Mi}}
