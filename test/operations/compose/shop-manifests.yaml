apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: db-data
  labels: {compose.gantry.dev/project: shop}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: db
  annotations: {compose.gantry.dev/host: db}
  labels: {compose.gantry.dev/project: shop, compose.gantry.dev/service: db}
spec:
  clusterIP: None
  selector: {gantry.dev/job: db}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: db
  labels: {compose.gantry.dev/project: shop, compose.gantry.dev/service: db}
spec:
  type: Service
  template:
    metadata:
      annotations:
        compose.gantry.dev/containers: '{"db":{"retries":0,"writableNameFiles":true}}'
        compose.gantry.dev/unhealthy-after-seconds: "90"
        compose.gantry.dev/populate-volumes: db-data
    spec:
      hostNetwork: false
      terminationGracePeriodSeconds: 10
      containers:
        - name: db
          image: postgres:16
          env:
            - {name: POSTGRES_PASSWORD, value: shop}
          volumeMounts:
            - {name: db-data, mountPath: /var/lib/postgresql/data}
          resources:
            limits: {pids: "8192"}
          startupProbe:
            exec:
              command: [/bin/sh, -c, pg_isready -h 127.0.0.1 -U postgres]
            periodSeconds: 1
            timeoutSeconds: 30
            failureThreshold: 86400
          readinessProbe:
            exec:
              command: [/bin/sh, -c, pg_isready -U postgres]
            periodSeconds: 30
            timeoutSeconds: 30
            failureThreshold: 3
          securityContext:
            allowPrivilegeEscalation: true
            capabilities:
              add: [AUDIT_WRITE, MKNOD, SETFCAP, SYS_CHROOT]
      volumes:
        - name: db-data
          persistentVolumeClaim: {claimName: db-data}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: migrate
  labels: {compose.gantry.dev/project: shop, compose.gantry.dev/service: migrate}
  annotations: {gantry.dev/rerun: on-change}
spec:
  type: Batch
  backoffLimit: 0
  after:
    - {job: db, condition: Ready}
  template:
    metadata:
      annotations:
        compose.gantry.dev/containers: '{"migrate":{"writableNameFiles":true}}'
        compose.gantry.dev/checksum: e1b9325e50b7
    spec:
      hostNetwork: false
      terminationGracePeriodSeconds: 10
      containers:
        - name: migrate
          image: shop-api
          args: [npm, run, migrate]
          resources:
            limits: {pids: "8192"}
          securityContext:
            allowPrivilegeEscalation: true
            capabilities:
              add: [AUDIT_WRITE, MKNOD, SETFCAP, SYS_CHROOT]
---
apiVersion: v1
kind: Service
metadata:
  name: api
  labels: {compose.gantry.dev/project: shop, compose.gantry.dev/service: api}
spec:
  clusterIP: None
  selector: {gantry.dev/job: api}
  ports:
    - {port: 3000}
---
apiVersion: v1
kind: Service
metadata:
  name: api-published
  labels: {compose.gantry.dev/project: shop, compose.gantry.dev/service: api}
spec:
  type: LoadBalancer
  selector: {gantry.dev/job: api}
  ports:
    - {port: 8080, targetPort: 3000}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: api
  labels: {compose.gantry.dev/project: shop, compose.gantry.dev/service: api}
spec:
  type: Service
  after:
    - {job: migrate, condition: Complete}
  template:
    metadata:
      annotations: {compose.gantry.dev/containers: '{"api":{"retries":0,"writableNameFiles":true}}'}
    spec:
      hostNetwork: false
      terminationGracePeriodSeconds: 10
      containers:
        - name: api
          image: shop-api
          env:
            - {name: DATABASE_URL, value: postgres://postgres:shop@db/postgres}
          resources:
            limits: {pids: "8192"}
          securityContext:
            allowPrivilegeEscalation: true
            capabilities:
              add: [AUDIT_WRITE, MKNOD, SETFCAP, SYS_CHROOT]
