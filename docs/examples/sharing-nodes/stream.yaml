# Stream: events arrive in eight partitions, each with one reader. Readers discover each other by name, and rebalance the
# partitions when a reader joins or leaves. Reading an event consumes it, so two readers that briefly disagree about
# the assignment never read the same event.
#   gantry apply --wait -f docs/examples/sharing-nodes/stream.yaml && gantry logs -f job/readers
#   gantry scale job readers --replicas 4
apiVersion: v1
kind: ConfigMap
metadata: {name: stream}
data:
  make-events.sh: |
    httpd -p "$PORT" -h /www
    while sleep 0.1; do
      number=$((number + 1)) partition=/events/$((number % 8))
      echo "$number" >/tmp/event
      until mkdir -p "$partition" && mv /tmp/event "$partition/$number"; do :; done
    done
  take: |
    #!/bin/sh
    printf 'Content-Type: text/plain\r\n\r\n'
    mv "/events/$QUERY_STRING" "/tmp/taken.$$" 2>/dev/null || exit 0
    cat /tmp/taken.$$/*
    rm -r "/tmp/taken.$$"
  read.sh: |
    while sleep 0.5; do
      readers=$(nslookup -type=a readers | awk '/^Name:/ { found = 1 } found && /^Address/ { print $NF }' | sort)
      place=$(echo "$readers" | grep -nxF "$(hostname -i)" | cut -d : -f 1)
      [ -n "$place" ] || continue
      count=$(echo "$readers" | wc -l)
      partitions=$(seq -s ' ' $((place - 1)) "$count" 7)
      [ "$partitions" = "$before" ] || echo "reads partitions $partitions"
      before=$partitions
      for partition in $partitions; do
        wget -q -O - "http://events/cgi-bin/take?$partition" | sed "s/^/partition $partition: event /"
      done
    done
---
apiVersion: v1
kind: Service
metadata: {name: events}
spec:
  selector: {app: events}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata: {name: readers}
spec:
  clusterIP: None
  selector: {app: readers}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: events}
spec:
  type: Service
  priorityClassName: production
  template:
    metadata: {labels: {app: events}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox
          command: [sh, /programs/make-events.sh]
          ports: [{name: http, containerPort: 80, hostPort: 0}]
          resources: {requests: {cpu: 50m, memory: 16Mi}}
          volumeMounts:
            - {name: programs, mountPath: /programs}
            - {name: programs, mountPath: /www/cgi-bin}
            - {name: events, mountPath: /events}
      volumes:
        - {name: programs, configMap: {name: stream, defaultMode: 0755}}
        - {name: events, emptyDir: {}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: readers}
spec:
  type: Service
  replicas: 3
  priorityClassName: production
  template:
    metadata: {labels: {app: readers}}
    spec:
      terminationGracePeriodSeconds: 1
      hostNetwork: false             # each reader is identified by its own IP address
      containers:
        - name: main
          image: busybox
          command: [sh, /programs/read.sh]
          resources: {requests: {cpu: 50m, memory: 16Mi}}
          volumeMounts: [{name: programs, mountPath: /programs}]
      volumes:
        - {name: programs, configMap: {name: stream}}
