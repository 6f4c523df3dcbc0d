apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-scripts
data: ${{ files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-settings
data:
  config.yaml: |
    high-availability.type: kubernetes
    high-availability.storageDir: file:///data/flink/jobs
    high-availability.kubernetes.leader-election.lease-duration: 30s
    high-availability.kubernetes.leader-election.renew-deadline: 25s
    kubernetes.namespace: "${{ ns }}"
    execution.target: remote
    execution.checkpointing.interval: ${{ parameters.checkpointSeconds }}s
    execution.checkpointing.dir: file:///data/flink/checkpoints
    execution.checkpointing.savepoint-dir: file:///data/flink/savepoints
    execution.checkpointing.num-retained: 3
    execution.checkpointing.externalized-checkpoint-retention: RETAIN_ON_CANCELLATION
    jobmanager.scheduler: adaptive
    # A job waits for workers without limit, instead of failing after five minutes.
    jobmanager.adaptive-scheduler.submission.resource-wait-timeout: 36500d
    jobmanager.memory.process.size: ${{ int(quantity(parameters.managerMemory).asApproximateFloat()) / 1048576 - 768 }}m
    taskmanager.memory.process.size: ${{ int(quantity(parameters.memory).asApproximateFloat()) / 1048576 }}m
    taskmanager.memory.managed.fraction: 0.2
    taskmanager.numberOfTaskSlots: ${{ parameters.slots }}
    taskmanager.rpc.port: 6122
    jobmanager.bind-host: 0.0.0.0
    taskmanager.bind-host: 0.0.0.0
    rest.bind-address: 0.0.0.0
    pekko.ask.timeout: 60s
    pekko.startup-timeout: 120s
