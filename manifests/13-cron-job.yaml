# A nightly cron job. A run never overlaps the previous one, and its tasks get the scheduled time as a variable.
apiVersion: gantry.dev/v1
kind: CronJob
metadata:
  name: report
spec:
  schedule: "30 3 * * *"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          containers:
            - name: main
              command: [sh, -c, 'echo "report of $NIGHT"']
              env:
                - name: NIGHT
                  valueFrom: {fieldRef: {fieldPath: "metadata.annotations['gantry.dev/scheduled-at']"}}
