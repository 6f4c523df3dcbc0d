apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: ${{ name }}-home
  labels: {notebook: "${{ name }}"}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ${{ parameters.storageClass }}
  resources: {requests: {storage: "${{ parameters.size }}"}}
---
$if: ${{ parameters.backupTarget != "" }}
apiVersion: gantry.dev/v1
kind: VolumeBackupSchedule
metadata:
  name: ${{ name }}
spec:
  schedule: "0 2 * * *"
  targetName: ${{ parameters.backupTarget }}
  claimSelector:
    matchLabels: {notebook: "${{ name }}"}
  retention: {last: 3, daily: 7, weekly: 4}
  notify:
    - $if: ${{ parameters.alerts != "" }}
      webhook: {secret: "${{ parameters.alerts }}"}
