# The masters know where the data is. The filers keep the names and the encryption keys of objects in etcd.
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: ${{ name }}-index
spec:
  type: Service
  replicas: 3
  disruption: {maxUnavailable: 1}
  update: {follow: settings}
  notify:
    - $if: ${{ parameters.alerts != "" }}
      webhook: {secret: "${{ parameters.alerts }}"}
  identity:
    order: Parallel
    volumeClaimTemplates:
      - metadata:
          name: index
          labels: {object-store-index: "${{ name }}"}
        spec:
          accessModes: [ReadWriteOnce]
          storageClassName: ${{ parameters.indexStorageClass }}
          resources: {requests: {storage: "${{ parameters.indexSize }}"}}
  template:
    metadata:
      labels: &labels {object-store: "${{ name }}", role: index}
    spec:
      hostNetwork: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        $if: ${{ parameters.separateNodes }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: *labels}}
      volumes: [{name: settings, configMap: {name: "${{ name }}-settings"}}]
      containers:
        - name: master
          image: ${{ parameters.image }}
          args:
            - master
            - -ip=$(MEMBER).$(PEERS)
            - -ip.bind=0.0.0.0
            - -peers=$(MASTERS)
            - -mdir=/data
            - -resumeState
            - -electionTimeout=4s
            - -telemetry=false
            # Each data server is a "data center" of its own, and the first digit counts the copies in other ones.
            - -defaultReplication=${{ parameters.copies - 1 }}00
            - -volumeSizeLimitMB=${{ [int(quantity(parameters.size).asApproximateFloat()) / 100 / 1048576, 20000].min() }}
          readinessProbe: {tcpSocket: {port: 9333}, periodSeconds: 5, timeoutSeconds: 5}
          <<: &common
            envFrom: [{configMapRef: {name: "${{ name }}-environment"}}]
            env: [{name: MEMBER, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
            resources:
              requests:
                cpu: ${{ parameters.cpu }}
                memory: ${{ int(quantity(parameters.memory).asApproximateFloat()) / 4 / 1048576 }}Mi
              limits: {memory: "${{ parameters.memory }}"}
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts: [{name: index, mountPath: /data}, {name: settings, mountPath: /etc/seaweedfs}]
        - name: filer
          image: ${{ parameters.image }}
          args: [filer, -ip=$(MEMBER).$(PEERS), -ip.bind=0.0.0.0, -master=$(MASTERS), -encryptVolumeData]
          readinessProbe: {httpGet: {path: /healthz, port: 8888}, periodSeconds: 5, timeoutSeconds: 5}
          <<: *common
        - name: etcd
          image: ${{ parameters.etcdImage }}
          command:
            - /usr/local/bin/etcd
            - --name=$(MEMBER)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://127.0.0.1:2379
            - --advertise-client-urls=http://127.0.0.1:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(MEMBER).$(PEERS):2380
            - --initial-cluster=${{ ["0", "1", "2"].map(i, name + "-index-" + i).map(m, m + "=http://" + m + ".$(PEERS):2380").join(",") }}
            - --quota-backend-bytes=${{ int(quantity(parameters.indexSize).asApproximateFloat()) / 3 }}
            - --auto-compaction-retention=5m
            - --snapshot-count=10000
            - --max-wals=2
            - --heartbeat-interval=300
            - --election-timeout=3000
          <<: *common
