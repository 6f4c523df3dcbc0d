# Bandwidth as a resource: a mirror serves 5 MB to a reader that is limited to 20 Mbit/s of network and 20 MB/s of disk.
#   gantry describe node n1 | grep bandwidth          gantry top tasks          gantry logs job/reader
apiVersion: v1
kind: Service
metadata:
  name: mirror
spec:
  selector: {app: mirror}
  ports:
    - {port: 80, targetPort: 80}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: mirror
spec:
  type: Service
  replicas: 1
  template:
    metadata:
      labels: {app: mirror}
    spec:
      terminationGracePeriodSeconds: 0
      hostNetwork: false
      containers:
        - name: httpd
          image: busybox
          command: [sh, -c, 'mkdir /www && head -c 5000000 /dev/zero > /www/data && exec httpd -f -p 80 -h /www']
          readinessProbe: {httpGet: {path: /data, port: 80}, periodSeconds: 1}
          resources:
            # A request reserves bandwidth on the node's interface. The task may use more if it is available.
            requests: {gantry.dev/network-bandwidth: 100M}
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: reader
spec:
  type: Batch
  template:
    spec:
      restartPolicy: OnFailure
      # A network limit needs the task to have its own network namespace.
      hostNetwork: false
      containers:
        - name: main
          image: busybox
          command: [sh, -c, 'time wget -q -O /tmp/data http://mirror/data']
          resources:
            limits:
              gantry.dev/network-bandwidth: 20M    # bits per second, inbound and outbound
              gantry.dev/disk-bandwidth: 20M       # bytes per second, reads and writes
