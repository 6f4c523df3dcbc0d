description: JupyterLab with PySpark and a private volume, which you open with your login for the cluster
parameters:
  - name: domain
    description: The notebook is at https://NAME.NAMESPACE.DOMAIN, so *.DOMAIN must lead to the cluster's ingress.
  - name: size
    description: The size of the home directory. It can only grow.
    type: quantity
    default: 10Gi
    minimum: 64Mi
    keepsData: true
  - name: memory
    description: The memory of JupyterLab, its kernels and their Spark drivers.
    type: quantity
    default: 2Gi
    minimum: 512Mi
  - name: cpu
    description: The CPU request of JupyterLab, and of each Spark executor.
    type: quantity
    default: 250m
    minimum: 10m
  - name: idleMinutes
    description: The notebook stops after this long without a visitor and without a running cell.
    type: integer
    default: 60
    minimum: 1
  - name: dataset
    description: A claim that the notebook and its executors read at /data.
    references: PersistentVolumeClaim
    default: ""
  - name: environment
    description: A Secret with variables for the notebook and its executors, such as the NAME-s3 of an object store.
    references: Secret
    default: ""
  - name: storageClass
    description: The class of the home directory, if not the cluster's default.
    references: StorageClass
    default: ""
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
    default: quay.io/jupyter/pyspark-notebook:2026-07-28
checks:
  - rule: ${{ parameters.image.matches(r'^[\w.:/@\[\]-]+$') }}
    message: image must be the name of a container image, such as quay.io/jupyter/pyspark-notebook:latest
  - rule: ${{ parameters.domain.matches(r'^[a-z0-9]+([.-]+[a-z0-9]+)*$') }}
    message: domain must be a lowercase DNS name, such as notebooks.example.com
notes: |
  To log in, click Open on the page of this application in the dashboard.
  Everyone who may edit namespace ${{ ns }} can do the same.
