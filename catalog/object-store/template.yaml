description: An S3 service on SeaweedFS, replicated over nodes and encrypted
parameters:
  - name: servers
    description: The number of data servers. Raise it after you add a node, and the data is rebalanced.
    type: integer
    default: 3
    minimum: 3
    growsOnly: true
  - name: copies
    description: How many servers hold each part of an object.
    type: integer
    enum: [2, 3]
    default: 2
    immutable: true
  - name: size
    description: The size of the volume of each data server. It can only grow.
    type: quantity
    default: 50Gi
    minimum: 1Gi
    keepsData: true
  - name: indexSize
    description: The size of each of the four volumes for the index and its export. It can only grow.
    type: quantity
    default: 4Gi
    minimum: 512Mi
    keepsData: true
  - name: tls
    description: Whether clients must use HTTPS on port 8443. With optional, the Secrets name HTTP on port 8333.
    enum: [optional, required]
    default: required
    earlierDefault: optional
    keepsData: true
  - name: protection
    description: With full, the store encrypts its index, uses TLS between its parts, and syncs each upload.
    enum: [basic, full]
    default: full
    earlierDefault: basic
    keepsData: true
  - name: passwordVersion
    description: Raise it to replace the secret access key.
    type: integer
    default: 1
    minimum: 1
    keepsData: true
  - name: memory
    description: The memory limit of each process. It requests a quarter.
    type: quantity
    default: 1Gi
    minimum: 384Mi
  - name: cpu
    description: The CPU request of each process.
    type: quantity
    default: 100m
    minimum: 10m
  - name: separateNodes
    description: Whether each server needs a node of its own. Turn it off on fewer than three nodes.
    type: boolean
    default: true
  - name: storageClass
    description: The class of the data volumes, if not the cluster's default.
    references: StorageClass
    default: ""
    immutable: true
  - name: indexStorageClass
    description: The class of the volumes for the index and its export, if not the cluster's default.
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
    description: The container image of SeaweedFS.
    default: chrislusf/seaweedfs:4.18
  - name: etcdImage
    description: The container image of etcd.
    default: gcr.io/etcd-development/etcd:v3.5.30
  - name: helperImage
    description: The container image of Node.js, which runs the helpers of the index.
    default: node:26.10.0-alpine
checks:
  - rule: ${{ parameters.servers <= 1000 }}
    message: servers must be at most 1000
  - rule: ${{ parameters.servers > parameters.copies }}
    message: servers must be greater than copies, so that the store accepts writes while a server is down
passwords: [password]
keys: [key, signing]
notes: |
  Endpoint: ${{ parameters.tls == "required" ? "https" : "http" }}://${{ name }}.${{ ns }}.svc:${{ parameters.tls == "required" ? 8443 : 8333 }}, for Pods and for tasks with hostNetwork: false in namespace ${{ ns }}
  Credentials: secret/${{ name }}-s3, for envFrom and for the artifactStore of a workflow
  CA for HTTPS: mount the clusterTrustBundle of the signer gantry.dev/service as /etc/service-ca/ca.crt
  Key: save secret/${{ name }}-key outside the cluster; with protection=full, the data and its backups are lost without it
  Shell: gantry exec -it ${{ name }}-0 -n ${{ ns }} -- sh /scripts/shell.sh
