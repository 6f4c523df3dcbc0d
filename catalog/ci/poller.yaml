apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: ${{ name }}
  annotations: {gantry.dev/commit-images: "${{ parameters.publish }}"}
spec:
  type: Service
  update: {follow: settings}
  notify:
    - $if: ${{ parameters.alerts != "" }}
      webhook: {secret: "${{ parameters.alerts }}"}
  template:
    metadata:
      labels: {ci: "${{ name }}"}
    spec:
      hostNetwork: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      serviceAccountName: ${{ name }}
      automountServiceAccountToken: true
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: scripts
          projected:
            sources:
              - configMap: {name: "${{ name }}-scripts"}
              - $if: ${{ parameters.gitSecret != "" }}
                secret: {name: "${{ parameters.gitSecret }}"}
      containers:
        - name: poller
          command: [sh, /scripts/poll.sh]
          envFrom: [{configMapRef: {name: "${{ name }}-environment"}}]
          env: [{name: GANTRY_CLI, value: "false"}]
          readinessProbe:
            exec: {command: [sh, -c, 'test -e /tmp/ready || { tail -n 3 /tmp/errors; exit 1; }']}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts: [{name: tmp, mountPath: /tmp}, {name: scripts, mountPath: /scripts}]
