# The shop, without its Ingress and certificate, which shop.ts creates for the host name of each copy.
apiVersion: v1
kind: Secret
metadata: {name: db-login}
stringData: {password: first-example-phrase}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {DATABASE_URL: "postgres://postgres@db:5432/postgres", REDIS_URL: "redis://redis:6379"}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: db-data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 128Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: Service
metadata: {name: redis}
spec: {selector: {app: redis}, ports: [{port: 6379}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: db}
spec:
  type: Service
  template:
    metadata: {labels: {app: db}}
    spec:
      hostNetwork: false
      containers:
        - name: main
          image: postgres:local
          imagePullPolicy: Never
          env: [{name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db-login, key: password}}}]
          ports: [{containerPort: 5432}]
          resources: {requests: {cpu: 50m}}
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 3}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: db-data}}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: redis}
spec:
  type: Service
  template:
    metadata: {labels: {app: redis}}
    spec:
      hostNetwork: false
      containers:
        - name: main
          image: redis:local
          imagePullPolicy: Never
          command: [redis-server, --protected-mode, "no", --save, ""]
          ports: [{containerPort: 6379}]
          resources: {requests: {cpu: 50m}}
          readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 3}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: migrate}
spec:
  type: Batch
  after: [{job: db}]
  template:
    spec:
      hostNetwork: false
      containers:
        - name: main
          image: shop:1
          imagePullPolicy: Never
          command: [node, migrate.mjs]
          resources: {requests: {cpu: 50m}}
          envFrom: [{configMapRef: {name: settings}}]
          env: [{name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db-login, key: password}}}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web}
spec:
  type: Service
  replicas: 2
  after: [{job: migrate}, {job: redis}]
  # Both tasks are replaced at once. Otherwise a bad release would stop halfway, and no customer would notice it.
  update: {maxUnavailable: 2}
  template:
    metadata: {labels: {app: web}}
    spec:
      hostNetwork: false
      containers:
        - name: main
          image: shop:1
          imagePullPolicy: Never
          command: [node, web.mjs]
          envFrom: [{configMapRef: {name: settings}}]
          env: [{name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db-login, key: password}}}]
          ports: [{containerPort: 8080}]
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi}}
          readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 3}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: worker}
spec:
  type: Service
  # The worker's use of Redis is visible only in its settings.
  after: [{job: migrate}]
  template:
    metadata: {labels: {app: worker}}
    spec:
      hostNetwork: false
      containers:
        - name: main
          image: shop:1
          imagePullPolicy: Never
          command: [node, worker.mjs]
          resources: {requests: {cpu: 50m}}
          envFrom: [{configMapRef: {name: settings}}]
          env: [{name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db-login, key: password}}}]
