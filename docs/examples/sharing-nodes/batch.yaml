# Batch: a MapReduce-style word count. Each of four workers counts every fourth file and sends its result to a collector.
# A retried worker sends the same result again, so nothing is counted twice.
#   gantry apply --wait -f docs/examples/sharing-nodes/batch.yaml && gantry logs job/words
apiVersion: v1
kind: ConfigMap
metadata: {name: words}
data:
  count.sh: |
    cd /texts
    for file in *; do
      number=$((number + 1))
      [ $((number % 4)) -ne "$GANTRY_TASK_INDEX" ] || { cat "$file" && echo; }
    done | tr -cs a-z '\n' | grep . | sort | uniq -c >/tmp/counts
    until wget -q -O - --post-file /tmp/counts "http://words/cgi-bin/result?$GANTRY_TASK_INDEX"; do sleep 1; done
  result: |
    #!/bin/sh
    head -c "$CONTENT_LENGTH" >"/tmp/$QUERY_STRING" && mv "/tmp/$QUERY_STRING" /results
    printf 'Content-Type: text/plain\r\n\r\ncounted\n'
  gather.sh: |
    httpd -p "$PORT" -h /www
    while [ "$(ls /results | wc -l)" -lt 4 ]; do sleep 1; done
    cat /results/* | awk '{ count[$2] += $1 } END { for (word in count) print count[word], word }' | sort -k 1,1nr -k 2 | head -n 3
---
apiVersion: v1
kind: ConfigMap
metadata: {name: texts}
data:
  a: every task runs on a node and every node runs a task
  b: a job is a set of tasks and a task is on one node
  c: the scheduler gives each task a node
  d: a node that is lost gives its tasks to a node that is not
  e: a stream has partitions and each partition has one reader
---
apiVersion: v1
kind: Service
metadata: {name: words}
spec:
  selector: {app: words}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: words}
spec:
  type: Batch
  priorityClassName: batch
  template:
    metadata: {labels: {app: words}}
    spec:
      containers:
        - name: gather
          image: busybox
          command: [sh, /programs/gather.sh]
          ports: [{name: http, containerPort: 80, hostPort: 0}]
          resources: {requests: {cpu: 50m, memory: 16Mi}}
          volumeMounts:
            - {name: programs, mountPath: /programs}
            - {name: programs, mountPath: /www/cgi-bin}
            - {name: results, mountPath: /results}
      volumes:
        - {name: programs, configMap: {name: words, defaultMode: 0755}}
        - {name: results, emptyDir: {}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: words-count}
spec:
  type: Batch
  completions: 4
  parallelism: 4
  priorityClassName: batch
  template:
    spec:
      containers:
        - name: count
          image: busybox
          command: [sh, /programs/count.sh]
          resources: {requests: {cpu: 50m, memory: 16Mi}}
          volumeMounts:
            - {name: programs, mountPath: /programs}
            - {name: texts, mountPath: /texts}
      volumes:
        - {name: programs, configMap: {name: words}}
        - {name: texts, configMap: {name: texts}}
