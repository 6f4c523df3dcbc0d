# A workflow: two steps fetch in parallel, a third adds up the results, and the last cleans up even if others failed.
apiVersion: gantry.dev/v1
kind: Workflow
metadata:
  name: nightly
spec:
  steps:
    - name: fetch
      job:
        completions: 2
        template: {spec: {containers: [{name: main, command: [echo, fetched]}]}}
    - name: sum
      after: [fetch]
      job:
        template: {spec: {containers: [{name: main, command: [sh, -c, "expr 40 + 2"]}]}}
    - name: clean-up
      after: [sum]
      when: Ended
      job:
        template: {spec: {containers: [{name: main, command: [echo, clean]}]}}
