description: MariaDB on three members that all accept writes, replicated by Galera
parameters:
  - name: size
    description: The size of the volume of each member. It can only grow.
    type: quantity
    default: 10Gi
    minimum: 1Gi
    keepsData: true
  - name: memory
    description: The memory of each member.
    type: quantity
    default: 1Gi
    minimum: 512Mi
  - name: cpu
    description: The CPU request of each member.
    type: quantity
    default: 250m
    minimum: 10m
  - name: separateNodes
    description: Whether each member needs a node of its own. Turn it off on fewer than three nodes.
    type: boolean
    default: true
  - name: passwordVersion
    description: Raise it to replace the password.
    type: integer
    default: 1
    minimum: 1
    keepsData: true
  - name: storageClass
    description: The class of the volumes, if not the cluster's default.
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
    default: mariadb:10.11.19
passwords: [password]
notes: |
  Address: ${{ name }}.${{ ns }}.svc:3306, for Pods and for tasks with hostNetwork: false in namespace ${{ ns }}
  URL with the password: key ${{ name }}-url of secret/${{ name }}-url
  Shell: gantry exec -it ${{ name }}-0 -n ${{ ns }} -- mariadb app
