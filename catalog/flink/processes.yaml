apiVersion: gantry.dev/v1
kind: JobList
items:
  - metadata:
      name: ${{ name }}
    spec:
      <<: &job
        type: Service
        disconnect: {lostAfterSeconds: 20}
        update: {follow: settings, maxSurge: 0, maxUnavailable: 1}
        notify:
          - $if: ${{ parameters.alerts != "" }}
            webhook: {secret: "${{ parameters.alerts }}"}
      template:
        metadata:
          labels: {flink: "${{ name }}"}
        spec:
          <<: &task
            hostNetwork: false
            # Flink's scripts and probes leave orphans, which Java would not reap as process 1.
            shareProcessNamespace: true
            securityContext:
              runAsNonRoot: true
              runAsUser: 9999
              runAsGroup: 9999
              fsGroup: 9999
              fsGroupChangePolicy: OnRootMismatch
              seccompProfile: {type: RuntimeDefault}
            serviceAccountName: ${{ name }}
            automountServiceAccountToken: true
            volumes:
              - {name: data, persistentVolumeClaim: {claimName: "${{ name }}-data"}}
              - {name: scripts, configMap: {name: "${{ name }}-scripts"}}
              - {name: settings, configMap: {name: "${{ name }}-settings"}}
          containers:
            - name: manager
              command: [sh, /scripts/start.sh, jobmanager]
              ports: [{name: http, containerPort: 8081}]
              readinessProbe:
                exec: {command: [sh, /scripts/manager-ready.sh]}
                periodSeconds: 5
                timeoutSeconds: 20
              resources:
                requests: {cpu: "${{ parameters.cpu }}", memory: "${{ parameters.managerMemory }}"}
                limits: {memory: "${{ parameters.managerMemory }}"}
              <<: &container
                image: ${{ parameters.image }}
                env:
                  - {name: APPLICATION, value: "${{ name }}"}
                  - {name: FLINK_CONF_DIR, value: /tmp/conf}
                  - {name: FLINK_LOG_DIR, value: /tmp}
                  - {name: MALLOC_ARENA_MAX, value: "2"}
                  - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                terminationMessagePolicy: FallbackToLogsOnError
                volumeMounts:
                  - {name: data, mountPath: /data}
                  - {name: scripts, mountPath: /scripts}
                  - {name: settings, mountPath: /settings}
  - metadata:
      name: ${{ name }}-workers
    spec:
      <<: *job
      replicas: ${{ parameters.workers }}
      template:
        metadata:
          labels: {flink: "${{ name }}"}
        spec:
          <<: *task
          containers:
            - name: worker
              command: [sh, /scripts/start.sh, taskmanager]
              readinessProbe: {tcpSocket: {port: 6122}, periodSeconds: 5, timeoutSeconds: 5}
              resources:
                requests: {cpu: "${{ parameters.cpu }}", memory: "${{ parameters.memory }}"}
                limits: {memory: "${{ parameters.memory }}"}
              <<: *container
