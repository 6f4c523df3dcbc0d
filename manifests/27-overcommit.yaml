# Overcommit: a service requests more than it uses, and best-effort tasks run on the reclaimed resources until it needs them.
# Only tasks that do not fit otherwise use reclaimed resources, so try this on a small cluster that reclaims within seconds:
#   gantry up --name overcommit --nodes 1 --agent-flag capacity=cpu=2,memory=1Gi --agent-flag lending-half-life-seconds=3
#   gantry apply -f manifests/27-overcommit.yaml
#   gantry wait job/crunch --for=jsonpath={.status.running}=1 && gantry exec busy-shop-0-0 -- touch /tmp/busy
#   gantry top nodes          gantry get tasks          gantry why crunch-0-0
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: busy-shop
spec:
  type: Service
  template:
    spec:
      priorityClassName: production
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          command:
            - sh
            - -c
            - |
              while true; do
                # Holds 500 MB for twenty seconds.
                if rm /tmp/busy 2>/dev/null; then (head -c 500M /dev/zero; sleep 20) | tail >/dev/null; fi
                sleep 1
              done
          resources:
            requests: {cpu: 1500m, memory: 600Mi}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: crunch
spec:
  type: Batch
  template:
    spec:
      priorityClassName: best-effort
      # With lentRoom: Never, the task would wait for regular capacity instead.
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          command: [sh, -c, '(head -c 250M /dev/zero; sleep 15) | tail >/dev/null']
          resources:
            requests: {cpu: '1', memory: 300Mi}
