apiVersion: v1
kind: Secret
metadata:
  name: ${{ name }}-settings
  # Earlier settings could evict keys, and no undo or restore changes a Secret that is kept with the data.
  annotations: {helm.sh/resource-policy: keep}
stringData:
  valkey.conf: |
    requirepass ${{ passwords.password }}
    dir /data
    save ""
    appendonly yes
    appendfsync ${{ parameters.mode == "queue" ? "always" : "everysec" }}
    # The process that rewrites the log can need as much memory again.
    maxmemory ${{ int(quantity(parameters.memory).asApproximateFloat()) / 2 }}
    maxmemory-policy ${{ parameters.mode == "queue" ? "noeviction" : "allkeys-lru" }}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: ${{ name }}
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
          name: valkey
          labels: {valkey: "${{ name }}"}
        spec:
          accessModes: [ReadWriteOnce]
          storageClassName: ${{ parameters.storageClass }}
          resources: {requests: {storage: "${{ parameters.size }}"}}
  template:
    metadata:
      labels: {valkey: "${{ name }}"}
    spec:
      hostNetwork: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      volumes:
        - name: settings
          secret: {secretName: "${{ name }}-settings"}
      containers:
        - name: valkey
          image: ${{ parameters.image }}
          args: [valkey-server, /settings/valkey.conf]
          ports: [{name: valkey, containerPort: 6379}]
          env:
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: "${{ name }}-password", key: "${{ name }}-password"}}
          # PING returns an error while the server loads its data, and while it cannot write to its disk.
          readinessProbe:
            exec: {command: [valkey-cli, -e, ping]}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: "${{ parameters.cpu }}", memory: "${{ parameters.memory }}"}
            limits: {memory: "${{ parameters.memory }}"}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: valkey, mountPath: /data}
            - {name: settings, mountPath: /settings}
