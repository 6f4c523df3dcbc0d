description: Apache Flink for stream jobs and SQL, with checkpoints that survive the loss of a node
parameters:
  - name: workers
    description: The number of task managers. Running jobs adapt to it, up to their parallelism.
    type: integer
    default: 2
    minimum: 1
  - name: slots
    description: The task slots of each worker. A job takes one for each unit of its parallelism.
    type: integer
    default: 2
    minimum: 1
  - name: memory
    description: The memory of each worker.
    type: quantity
    default: 2Gi
    minimum: 1Gi
  - name: managerMemory
    description: The memory of the job manager, of which 768Mi are left for a client.
    type: quantity
    default: 2Gi
    minimum: 1536Mi
  - name: cpu
    description: The CPU request of each worker, and of the job manager.
    type: quantity
    default: 500m
    minimum: 10m
  - name: checkpointSeconds
    description: The time between checkpoints. Exactly-once sinks publish their results this often.
    type: integer
    default: 30
    minimum: 1
  - name: size
    description: The size of the volume at /data, for checkpoints and your own files. It can only grow.
    type: quantity
    default: 20Gi
    minimum: 256Mi
    keepsData: true
  - name: storageClass
    description: A class of ReadWriteMany volumes. If empty, the volume is local, and everything runs on its node.
    references: StorageClass
    default: shared
    immutable: true
  - name: backupTarget
    description: The target of the daily backups.
    references: BackupTarget
    default: default
  - name: alerts
    description: A Secret whose key url is the webhook that receives alerts.
    references: Secret
    default: alerts
  - name: image
    description: The container image.
    default: flink:2.1.0-java17
notes: |
  SQL: gantry exec -i job/${{ name }} -n ${{ ns }} -- sh /scripts/sql.sh < FILE
  Web interface: gantry port-forward job/${{ name }} -n ${{ ns }} 8081
