# `gantry up --monitoring` applies these jobs instead of the StatefulSet in prometheus.yaml. They have no image, and run the
# programs of the Debian packages prometheus and prometheus-alertmanager.
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: prometheus, namespace: monitoring}
spec:
  type: Service
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      serviceAccountName: prometheus
      containers:
        - name: prometheus
          command: [prometheus, --config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/data, --storage.tsdb.retention.time=7d]
          ports: [{name: http, containerPort: 9090}]
          readinessProbe: {httpGet: {path: /-/ready, port: http}, periodSeconds: 1}
          resources: {requests: {cpu: 50m, memory: 200Mi}}
          volumeMounts:
            - {name: config, mountPath: /etc/prometheus}
            - {name: data, mountPath: /data}
      volumes:
        - {name: config, configMap: {name: prometheus}}
        - {name: data, emptyDir: {}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: alertmanager, namespace: monitoring}
spec:
  type: Service
  template:
    metadata: {labels: {app: alertmanager}}
    spec:
      containers:
        - name: alertmanager
          command: [prometheus-alertmanager, --config.file=/etc/alertmanager/alertmanager.yml, --storage.path=/data, --cluster.listen-address=]
          ports: [{name: http, containerPort: 9093}]
          readinessProbe: {httpGet: {path: /-/ready, port: http}, periodSeconds: 1}
          resources: {requests: {cpu: 20m, memory: 50Mi}}
          volumeMounts:
            - {name: config, mountPath: /etc/alertmanager}
            - {name: data, mountPath: /data}
      volumes:
        - {name: config, configMap: {name: alertmanager}}
        - {name: data, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata: {name: alertmanager, namespace: monitoring}
spec: {selector: {app: alertmanager}, ports: [{name: http, port: 9093}]}
