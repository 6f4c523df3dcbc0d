# Kubernetes Jobs and CronJobs (batch/v1). Gantry runs each Job as one of its own jobs, whose tasks are the Job's Pods.
#   kubectl get jobs,pods          kubectl logs job/harvest          kubectl create job now --from=cronjob/weeding          gantry why job/harvest
apiVersion: batch/v1
kind: Job
metadata:
  name: harvest
spec:
  completionMode: Indexed
  completions: 3
  parallelism: 2
  backoffLimitPerIndex: 1
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [42]}}
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'echo "$(hostname) has row $JOB_COMPLETION_INDEX"']
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: weeding
spec:
  schedule: "0 6 * * 6"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      ttlSecondsAfterFinished: 86400
      template:
        spec:
          restartPolicy: OnFailure
          containers:
            - {name: main, image: busybox, command: [echo, done]}
