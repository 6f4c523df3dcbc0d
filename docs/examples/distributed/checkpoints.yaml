# The claim in which the examples keep their checkpoints, for a local cluster. Its nodes share one machine, so
# they all see /srv/checkpoints. On several machines, use a claim of the class `shared` or an NFS volume.
apiVersion: v1
kind: PersistentVolume
metadata: {name: checkpoints}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  capacity: {storage: 1Gi}
  hostPath: {path: /srv/checkpoints}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: checkpoints}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  resources: {requests: {storage: 1Gi}}
