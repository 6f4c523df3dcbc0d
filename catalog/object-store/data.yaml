apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: ${{ name }}
spec:
  type: Service
  replicas: ${{ parameters.servers }}
  disruption: {maxUnavailable: 1}
  update: {follow: settings}
  notify:
    - $if: ${{ parameters.alerts != "" }}
      webhook: {secret: "${{ parameters.alerts }}"}
  identity:
    order: Parallel
    volumeClaimTemplates:
      - metadata:
          name: objects
          labels: {object-store: "${{ name }}"}
        spec:
          accessModes: [ReadWriteOnce]
          storageClassName: ${{ parameters.storageClass }}
          resources: {requests: {storage: "${{ parameters.size }}"}}
  template:
    metadata:
      labels: &labels {object-store: "${{ name }}", role: data}
      annotations: {kubectl.kubernetes.io/default-container: s3}
    spec:
      hostNetwork: false
      # A probe that times out leaves orphans, which the server would not reap as process 1.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      serviceAccountName: ${{ name }}
      automountServiceAccountToken: true
      affinity:
        $if: ${{ parameters.separateNodes }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: *labels}}
      volumes: [{name: scripts, configMap: {name: "${{ name }}-scripts"}}]
      containers:
        - name: s3
          args:
            - s3
            - -filer=$(FILERS)
            - -ip.bind=0.0.0.0
            - -dataCenter=$(MEMBER)
            - -encryptVolumeData
            - -allowDeleteBucketNotEmpty=false
            - -port.iceberg=0
          readinessProbe:
            exec: {command: [sh, /scripts/s3-ready.sh]}
            periodSeconds: 10
            timeoutSeconds: 10
          <<: &common
            image: ${{ parameters.image }}
            envFrom: [{configMapRef: {name: "${{ name }}-environment"}}, {secretRef: {name: "${{ name }}-s3"}}]
            env: [{name: MEMBER, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
            resources:
              requests:
                cpu: ${{ parameters.cpu }}
                memory: ${{ int(quantity(parameters.memory).asApproximateFloat()) / 4 / 1048576 }}Mi
              limits: {memory: "${{ parameters.memory }}"}
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts: [{name: objects, mountPath: /data}, {name: scripts, mountPath: /scripts}]
        - name: volume
          args:
            - volume
            - -ip=$(MEMBER).$(PEERS)
            - -ip.bind=0.0.0.0
            - -master=$(MASTERS)
            - -dataCenter=$(MEMBER)
            - -dir=/data
            - -max=0
          readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 5, timeoutSeconds: 5}
          <<: *common
        - name: labels
          command: [sh, /scripts/label-buckets.sh]
          resources: {requests: {cpu: 5m, memory: 16Mi}, limits: {memory: 64Mi}}
          <<: *common
      initContainers:
        - name: wait-for-key
          command: [sh, /scripts/wait-for-key.sh]
          <<: *common
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ${{ name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ${{ name }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: "${{ name }}"}
subjects: [{kind: ServiceAccount, name: "${{ name }}", namespace: "${{ ns }}"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ${{ name }}
rules:
  - apiGroups: [""]
    resources: [pods]
    resourceNames: ${{ range(parameters.servers).map(i, name + "-" + string(i)) }}
    verbs: [patch]
