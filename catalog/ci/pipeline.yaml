apiVersion: gantry.dev/v1
kind: WorkflowTemplate
metadata:
  name: ${{ name }}
spec:
  parameters: [{name: branch}, {name: commit}, {name: publish, type: boolean, default: false}]
  steps:
    - name: test
      env: &commit {CI_BRANCH: parameters.branch, CI_COMMIT: parameters.commit}
      job:
        backoffLimit: 0
        notify: &notify
          - $if: ${{ parameters.alerts != "" }}
            webhook: {secret: "${{ parameters.alerts }}"}
        template:
          metadata: &metadata
            labels: {ci: "${{ name }}"}
          spec:
            <<: &task
              priorityClassName: batch
              activeDeadlineSeconds: ${{ parameters.timeoutMinutes * 60 }}
              hostNetwork: false
              securityContext:
                runAsNonRoot: true
                runAsUser: 65534
                runAsGroup: 65534
                fsGroup: 65534
                fsGroupChangePolicy: OnRootMismatch
                seccompProfile: {type: RuntimeDefault}
              initContainers:
                - name: checkout
                  command: [sh, /scripts/checkout.sh]
                  <<: &helper
                    workingDir: /work
                    envFrom: [{configMapRef: {name: "${{ name }}-environment"}}]
                    resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 1Gi}}
                    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                    terminationMessagePolicy: FallbackToLogsOnError
                    volumeMounts:
                      - {name: work, mountPath: /work}
                      - {name: tmp, mountPath: /tmp}
                      - {name: scripts, mountPath: /scripts}
            automountServiceAccountToken: false
            volumes:
              - {name: cache, persistentVolumeClaim: {claimName: "${{ name }}-cache"}}
              - {name: work, emptyDir: {}}
              - {name: tmp, emptyDir: {}}
              - &scripts
                name: scripts
                projected:
                  sources:
                    - configMap: {name: "${{ name }}-scripts"}
                    - $if: ${{ parameters.gitSecret != "" }}
                      secret: {name: "${{ parameters.gitSecret }}"}
            containers:
              - name: test
                image: ${{ parameters.image }}
                command: [sh, -ec, 'cd /work/source; eval "$CI_COMMAND"']
                env:
                  - name: CI_COMMAND
                    valueFrom: {configMapKeyRef: {name: "${{ name }}-environment", key: COMMAND}}
                  - {name: CI, value: "true"}
                  - {name: HOME, value: /work}
                  - {name: XDG_CACHE_HOME, value: /cache}
                  - {name: npm_config_cache, value: /cache/npm}
                  - {name: GOMODCACHE, value: /cache/go-modules}
                resources:
                  requests: {cpu: "${{ parameters.cpu }}", memory: "${{ parameters.memory }}"}
                  limits: {memory: "${{ parameters.memory }}"}
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                terminationMessagePolicy: FallbackToLogsOnError
                volumeMounts: [{name: work, mountPath: /work}, {name: cache, mountPath: /cache}]
    - $if: ${{ parameters.publish != "" }}
      name: publish
      after: [test]
      if: parameters.publish
      env: *commit
      outputs: [{name: image}]
      job:
        # The build runs in a further task, which a service may preempt.
        backoffLimit: 2
        notify: *notify
        template:
          metadata: *metadata
          spec:
            <<: *task
            serviceAccountName: ${{ name }}-publish
            automountServiceAccountToken: true
            volumes: [{name: work, emptyDir: {}}, {name: tmp, emptyDir: {}}, *scripts]
            containers:
              - name: publish
                command: [sh, /scripts/publish.sh]
                env: [{name: GANTRY_CLI, value: "false"}, {name: GANTRY_BUILDER, value: cluster}]
                <<: *helper
