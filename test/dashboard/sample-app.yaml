# A healthy application with an object for each of the dashboard's pages. Every task runs on the real node n1.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Secret
    metadata: {name: db}
    stringData: {password: correct-horse-battery, user: shop}
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings}
    data: {CURRENCY: EUR, BANNER: '<img src=x onerror="document.title=1">'}
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
  - apiVersion: gantry.dev/v1
    kind: Job
    metadata: {name: db}
    spec:
      type: Service
      template:
        spec:
          nodeSelector: &n1 {kubernetes.io/hostname: n1}
          terminationGracePeriodSeconds: 1
          volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
          containers:
            - name: main
              image: busybox
              imagePullPolicy: Never
              command: [sh, -c, "head -c 30000000 /dev/zero >/data/orders; exec sleep 1d"]
              volumeMounts: [{name: data, mountPath: /data}]
  - apiVersion: gantry.dev/v1
    kind: Job
    metadata: {name: api}
    spec:
      type: Service
      template:
        metadata: {labels: {app: api}}
        spec:
          nodeSelector: *n1
          terminationGracePeriodSeconds: 1
          containers:
            - name: main
              image: busybox
              imagePullPolicy: Never
              command:
                - sh
                - -c
                - 'echo "connecting to $DB_HOST"; [ $DB_HOST = db ] && exec httpd -f -p 8081; echo "fatal: unknown host $DB_HOST"; exit 1'
              ports: [{name: http, containerPort: 8081}]
              resources: {requests: {cpu: 100m, memory: 32Mi}}
              envFrom: [{configMapRef: {name: settings}}]
              env:
                - {name: DB_HOST, value: db}
                - {name: DB_PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          nodeSelector: *n1
          terminationGracePeriodSeconds: 1
          containers:
            - {name: main, image: busybox, imagePullPolicy: Never, command: [httpd, -f, -p, "8080"]}
  - apiVersion: v1
    kind: Service
    metadata: {name: api}
    spec: {selector: {app: api}, ports: [{port: 80, targetPort: 8081}]}
  - apiVersion: v1
    kind: Service
    metadata: {name: web}
    spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: shop}
    spec:
      rules:
        - host: shop.test
          http:
            paths:
              - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
              - {path: /api, pathType: Prefix, backend: {service: {name: api, port: {number: 80}}}}
  - apiVersion: gantry.dev/v1
    kind: Queue
    metadata: {name: analytics}
    spec: {guaranteed: {cpu: 500m, memory: 1Gi}, limit: {cpu: "2", memory: 4Gi}}
  - apiVersion: gantry.dev/v1
    kind: NodePool
    metadata: {name: spare}
    spec:
      max: 0
      template: {cpu: 4, memory: 2Gi}
      provision: {command: [local-machine]}
      release: {command: [local-machine]}
  - apiVersion: gantry.dev/v1
    kind: CronJob
    metadata: {name: dump}
    spec:
      schedule: 0 3 1 1 *
      jobTemplate:
        spec:
          template:
            spec:
              nodeSelector: *n1
              containers:
                - {name: main, command: [echo, <b>dumped</b> 42 orders]}
                - {name: upload, command: [echo, uploaded]}
  - apiVersion: gantry.dev/v1
    kind: WorkflowTemplate
    metadata:
      name: report
      annotations: {kubernetes.io/description: Builds the sales report and publishes it after a review.}
    spec:
      parameters:
        - {name: title, description: The heading of the report.}
        - {name: days, type: integer, default: 7, description: How many days to cover.}
        - {name: region, enum: [Europe, Asia], default: Europe}
      jobTemplates:
        - name: work
          job: {template: {spec: {nodeSelector: *n1, containers: [{name: main, command: [echo, done]}]}}}
      steps:
        - {name: orders, jobTemplate: work}
        - {name: refunds, jobTemplate: work}
        - {name: render, after: [orders, refunds], jobTemplate: work}
        - {name: review, after: [render], approval: {message: Publish the report?}}
        - {name: publish, after: [review], jobTemplate: work}
  - apiVersion: gantry.dev/v1
    kind: Workflow
    metadata: {name: weekly}
    spec: {template: report, arguments: {title: Weekly sales}}
