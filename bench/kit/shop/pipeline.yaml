# Every minute, counts the shop's orders in each state, and stores the counts as one row of the table `reports`.
apiVersion: gantry.dev/v1
kind: CronWorkflow
metadata: {name: report}
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  scheduleArguments: {time: ScheduledTime}
  workflowSpec:
    parameters: [{name: time}]
    outputs: {time: parameters.time}
    steps:
      - name: count
        forEach: '["placed", "shipped"]'
        env: {STATE: item}
        outputs: [{name: orders, type: integer}]
        job:
          backoffLimit: 20
          template:
            spec:
              hostNetwork: false
              containers:
                - name: main
                  image: postgres:local
                  imagePullPolicy: Never
                  env: &login
                    - {name: PGHOST, value: db}
                    - {name: PGUSER, value: postgres}
                    - {name: PGCONNECT_TIMEOUT, value: "5"}
                    - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db-login, key: password}}}
                  command: [sh, -ec]
                  args:
                    - timeout 30 psql -Atc "select count(*) from orders where state = '$STATE'" >"$GANTRY_OUTPUTS/orders"
      - name: store
        after: [count]
        env: {RUN: parameters.time, COUNTS: steps.count.outputs.orders}
        job:
          backoffLimit: 20
          template:
            spec:
              hostNetwork: false
              containers:
                - name: main
                  image: postgres:local
                  imagePullPolicy: Never
                  env: *login
                  command: [sh, -ec]
                  args:
                    - timeout 30 psql -c "insert into reports values ('$RUN', '$COUNTS') on conflict do nothing"
