# Executors are batch work: they use the capacity that services leave free, and services can preempt them.
apiVersion: v1
kind: Pod
spec:
  priorityClassName: batch
