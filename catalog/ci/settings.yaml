apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-scripts
data: ${{ files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-environment
data:
  NAME: ${{ name }}
  HOME: /tmp
  REPOSITORY: ${{ parameters.git }}
  BRANCHES: ${{ parameters.branches }}
  INTERVAL: ${{ string(parameters.intervalSeconds) }}
  COMMAND: ${{ parameters.command }}
  PUBLISH: ${{ parameters.publish }}
  PUBLISH_BRANCH: ${{ parameters.publishBranch }}
  CONTEXT: ${{ parameters.context }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: ${{ name }}-cache
spec:
  accessModes: ['${{ parameters.storageClass == "" ? "ReadWriteOnce" : "ReadWriteMany" }}']
  storageClassName: ${{ parameters.storageClass }}
  resources: {requests: {storage: "${{ parameters.size }}"}}
