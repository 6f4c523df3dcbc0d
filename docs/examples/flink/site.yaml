# A source of clicks for the application "stream", a chart of their counts, and an alert for anomalies.
apiVersion: v1
kind: ConfigMap
metadata: {name: clicks}
data:
  # Flink reads each file once, so a file must be complete when it appears.
  click.sh: |
    mkdir -p /data/clicks
    draft=$(mktemp /data/draft.XXXXXX)
    seq "$1" | awk -v now="$(date +%s)" '{ print now ",/page/" $1 % 5 }' >"$draft"
    mv "$draft" "/data/clicks/$(date +%s)-${draft##*.}.csv"
  chart.awk: |
    $2 > clicks[$1] { clicks[$1] = $2; is_anomaly[$1] = $3 == "true" }
    END {
      print "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 600 240' font-family='sans-serif'>"
      state = "normal"
      for (start in clicks) {
        age = now - start
        if (age > 590) continue
        if (is_anomaly[start] && age < 300) state = "anomaly"
        height = clicks[start] > 8000 ? 200 : clicks[start] / 40
        printf "<rect x='%d' y='%d' width='9' height='%d' fill='%s'><title>%d</title></rect>\n",
          590 - age, 240 - height, height, is_anomaly[start] ? "firebrick" : "steelblue", clicks[start]
      }
      print "<text x='5' y='20'>Clicks in each ten seconds: " state "</text></svg>"
    }
  chart.sh: |
    httpd -p 8080 -h /tmp
    while sleep 3; do
      find /data/counts -name 'part-*' -mmin -11 -exec cat {} + 2>/dev/null |
        awk -F, -v now="$(date +%s)" -f /scripts/chart.awk >/tmp/draft
      mv /tmp/draft /tmp/index.html
    done
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: clicks}
spec:
  type: Service
  template:
    metadata:
      labels: {app: clicks}
    spec:
      hostNetwork: false
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 9999, runAsGroup: 9999}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: stream-data}}
        - {name: scripts, configMap: {name: clicks}}
      containers:
        - name: source
          image: busybox
          command: [sh, -c, 'while sh /scripts/click.sh $((100 + RANDOM % 400)); do sleep 2; done']
          resources: &resources {requests: {cpu: 50m, memory: 16Mi}}
          volumeMounts: &mounts [{name: data, mountPath: /data}, {name: scripts, mountPath: /scripts}]
        - name: chart
          image: busybox
          command: [sh, /scripts/chart.sh]
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 3, timeoutSeconds: 5}
          resources: *resources
          volumeMounts: *mounts
---
apiVersion: v1
kind: Service
metadata: {name: clicks}
spec:
  selector: {app: clicks}
  ports: [{port: 8080}]
---
apiVersion: gantry.dev/v1
kind: Probe
metadata: {name: clicks}
spec:
  http: {url: "http://clicks.default.svc:8080/", text: ": normal"}
  periodSeconds: 10
  notify: [{webhook: {secret: alerts}}]
