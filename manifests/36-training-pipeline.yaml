# A training pipeline: it splits a data set, trains one model for each part in parallel, picks the best model, and
# publishes it after approval. The models fit a line to points near y = 3x.
#   gantry why workflow/first-run
#   gantry approve workflow/first-run
#   gantry logs workflow/first-run --step publish
# To make a run fail midway, create this ConfigMap first. A retry then resumes it without repeating finished work:
#   kubectl create configmap training-faults --from-literal part=part-2
#   gantry trigger workflowtemplate/training -p parts=4 --watch
#   gantry delete configmap training-faults    # nodes notice within three seconds
#   gantry retry workflow/NAME --watch
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: training}
spec:
  # This volume is on one node, where all steps then run. To use all nodes, set storageClassName: shared and
  # accessModes: [ReadWriteMany].
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 16Mi}}
---
apiVersion: gantry.dev/v1
kind: WorkflowTemplate
metadata: {name: training}
spec:
  parameters:
    - {name: parts, type: integer, default: 3, description: The number of parts and of models.}
  artifactStore: {claimName: training, reclaimPolicy: Delete}   # deleting a run deletes its files
  outputs: {best: steps.pick.outputs.best, errors: steps.train.outputs.error}
  steps:
    - name: split
      env: {PARTS: parameters.parts}
      outputs: [{name: parts, type: list}]
      artifacts:
        outputs: [{name: data, path: /data}]
      cache: {ttlSeconds: 3600}
      job:
        template:
          spec:
            containers:
              - name: main
                image: busybox
                command:
                  - awk
                  - |
                    BEGIN {
                      for (x = 1; x <= 400; x++) {
                        file = x % 4 == 0 ? "test" : "part-" (n++ % ENVIRON["PARTS"])
                        print x, 3 * x + (x * x * 7919) % 41 - 20 > ("/data/" file)
                      }
                      for (n = 0; n < ENVIRON["PARTS"]; n++) list = list (n ? "," : "") "\"part-" n "\""
                      print "[" list "]" > (ENVIRON["GANTRY_OUTPUTS"] "/parts")
                    }
    - name: train
      after: [split]
      forEach: steps.split.outputs.parts
      env: {PART: item}
      outputs: [{name: error, type: number}]
      artifacts:
        inputs: [{step: split, name: data, path: /data}]
        outputs: [{name: model, path: /model}]
      job:
        parallelism: 3
        completionMode: Indexed
        backoffLimitPerIndex: 0   # a part that fails does not stop the others
        template:
          spec:
            containers:
              - name: main
                image: busybox
                env:
                  - name: FAULTY_PART
                    valueFrom: {configMapKeyRef: {name: training-faults, key: part, optional: true}}
                command:
                  - sh
                  - -ec
                  - |
                    echo unfinished > /model/slope
                    if [ "$PART" = "$FAULTY_PART" ]; then echo "training on $PART failed" >&2; exit 1; fi
                    awk '{xy += $1 * $2; xx += $1 * $1} END {print xy / xx}' "/data/$PART" > /model/slope
                    awk -v slope="$(cat /model/slope)" '{sum += (slope * $1 - $2) * (slope * $1 - $2)} END {print sum / NR}' \
                      /data/test > "$GANTRY_OUTPUTS/error"
    - name: pick
      after: [train]
      env: {ERRORS: steps.train.outputs.error}   # a JSON list, in the order of the parts
      outputs: [{name: best, type: integer}]
      artifacts:
        inputs: [{step: train, name: model, path: /models}]   # /models/0, /models/1, ...
      job:
        template:
          spec:
            containers:
              - name: main
                image: busybox
                command:
                  - sh
                  - -ec
                  - |
                    grep . /models/*/slope
                    echo "$ERRORS" | tr -d '[]' | tr , '\n' |
                      awk 'NR == 1 || $1 < least {least = $1; best = NR - 1} END {print best}' > "$GANTRY_OUTPUTS/best"
    - name: publishable
      after: [pick]
      approval: {message: Publish the best model?}
    - name: publish
      after: [publishable]
      artifacts:
        inputs: [{step: train, name: model, index: steps.pick.outputs.best, path: /model}]
      job:
        template:
          spec:
            containers:
              - name: main
                image: busybox
                command: [sh, -ec, 'cp /model/slope /published/slope; echo "published the slope $(cat /published/slope)"']
                volumeMounts: [{name: training, subPath: published, mountPath: /published}]
            volumes: [{name: training, persistentVolumeClaim: {claimName: training}}]
---
apiVersion: gantry.dev/v1
kind: Workflow
metadata: {name: first-run}
spec: {template: training}
