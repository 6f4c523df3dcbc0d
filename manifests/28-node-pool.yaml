# Cluster autoscaling: the pool adds machines for pending tasks and removes idle ones. A local cluster starts additional nodes.
#   gantry get nodepools -w          gantry describe nodepool extra          gantry why job/guest
apiVersion: gantry.dev/v1
kind: NodePool
metadata:
  name: extra
spec:
  max: 2
  template:
    cpu: 4
    memory: 2Gi
    labels: {pool: extra}
  # A provider program on the controllers' machine. A local cluster has it in ~/.gantry/dev/machine-providers.
  provision: {command: [local-machine]}
  release: {command: [local-machine]}
  idleAfter: 10s
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: guest
spec:
  type: Batch
  template:
    spec:
      # No existing node has this label, so the pool provisions a machine.
      nodeSelector: {pool: extra}
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'echo on $GANTRY_NODE_NAME; sleep 2']
