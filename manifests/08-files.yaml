# Files and environment variables from a ConfigMap and a Secret, and a directory that the containers share.
#   gantry logs job/files          edit the ConfigMap, and the running task sees the change
apiVersion: v1
kind: ConfigMap
metadata:
  name: files-config
data:
  greeting: hello
---
apiVersion: v1
kind: Secret
metadata:
  name: files-secret
stringData:
  token: s3cret
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: files
spec:
  type: Service
  replicas: 1
  template:
    metadata:
      labels: {app: files}
    spec:
      terminationGracePeriodSeconds: 2
      volumes:
        - {name: config, configMap: {name: files-config}}
        - {name: secret, secret: {secretName: files-secret, defaultMode: 256}}
        - {name: shared, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
      initContainers:
        - name: prepare
          image: busybox
          command: [sh, -c, 'wc -c < /secret/token > /shared/length']
          volumeMounts:
            - {name: secret, mountPath: /secret}
            - {name: shared, mountPath: /shared}
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'while :; do echo "$(cat /config/greeting) from $TASK, token of $(cat /shared/length) bytes"; sleep 5; done']
          env:
            - {name: TASK, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TOKEN, valueFrom: {secretKeyRef: {name: files-secret, key: token}}}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
            - {name: shared, mountPath: /shared}
          lifecycle:
            preStop: {exec: {command: [rm, -f, /shared/length]}}
          resources:
            requests: {cpu: 20m, memory: 16Mi}
            limits: {cpu: 200m, memory: 64Mi}
