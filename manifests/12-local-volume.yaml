# A persistent volume. It is created on the node of the first task that mounts the claim. Later tasks that mount the
# claim are scheduled on that node, and see the same data.
#   kubectl get pvc,pv
#   kubectl exec notes -- cat /data/log        # one line for each start
#   kubectl delete pod notes; kubectl apply -f manifests/12-local-volume.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: notes}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 16Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: notes}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      command: [sh, -c, "echo here again >> /data/log; exec sleep 1000000"]
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: notes}}]
