apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: ${{ name }}-maintenance
  annotations: {gantry.dev/auxiliary: "true"}
spec:
  type: Service
  update: {follow: settings}
  notify:
    - $if: ${{ parameters.alerts != "" }}
      webhook: {secret: "${{ parameters.alerts }}"}
  identity:
    order: Parallel
    volumeClaimTemplates:
      - metadata:
          name: index
          labels: {object-store: "${{ name }}"}
        spec:
          accessModes: [ReadWriteOnce]
          storageClassName: ${{ parameters.indexStorageClass }}
          resources: {requests: {storage: "${{ parameters.indexSize }}"}}
  template:
    metadata:
      labels: {object-store: "${{ name }}", role: maintenance}
      annotations: {kubectl.kubernetes.io/default-container: maintenance}
    spec:
      hostNetwork: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      volumes:
        - {name: scripts, configMap: {name: "${{ name }}-scripts"}}
        - name: settings
          projected:
            sources:
              - configMap: {name: "${{ name }}-settings"}
              - {$if: '${{ parameters.protection == "full" }}', secret: {name: "${{ name }}-security"}}
              - podCertificate: {signerName: gantry.dev/service, credentialBundlePath: tls.pem}
              - clusterTrustBundle: {signerName: gantry.dev/service, path: ca.crt}
      containers:
        - name: maintenance
          image: ${{ parameters.image }}
          command: [sh, /scripts/maintain.sh]
          resources: {requests: {cpu: 5m, memory: 32Mi}, limits: {memory: "${{ parameters.memory }}"}}
          <<: &common
            envFrom: [{configMapRef: {name: "${{ name }}-environment"}}]
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
              - {name: index, mountPath: /data}
              - {name: scripts, mountPath: /scripts}
              - {name: settings, mountPath: /etc/seaweedfs}
        - name: helper
          image: ${{ parameters.helperImage }}
          command: [node, /scripts/maintenance-main.ts]
          env:
            - {name: INDEX_KEY, valueFrom: {secretKeyRef: {name: "${{ name }}-key", key: "${{ name }}-key"}}}
            - {name: SERVERS, value: "${{ string(parameters.servers) }}"}
            - {name: COPIES, value: "${{ string(parameters.copies) }}"}
          readinessProbe: {httpGet: {path: /ready, port: 2377}, periodSeconds: 5, timeoutSeconds: 10}
          resources: {requests: {cpu: 5m, memory: 96Mi}, limits: {memory: "${{ parameters.memory }}"}}
          <<: *common
---
$if: ${{ parameters.backupTarget != "" }}
apiVersion: gantry.dev/v1
kind: VolumeBackupSchedule
metadata:
  name: ${{ name }}
spec:
  schedule: "0 2 * * *"
  targetName: ${{ parameters.backupTarget }}
  claimSelector:
    matchLabels: {object-store: "${{ name }}"}
  retention: {last: 3, daily: 7, weekly: 4}
  notify:
    - $if: ${{ parameters.alerts != "" }}
      webhook: {secret: "${{ parameters.alerts }}"}
