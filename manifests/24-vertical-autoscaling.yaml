# Vertical autoscaling: this service requests too little memory. It is OOMKilled once, and then resized in place.
#   gantry describe job/hamster       gantry get events       gantry plan resize
# The template is not modified. The job's status shows the resources that its tasks get.
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: hamster
spec:
  type: Service
  replicas: 1
  resources:
    mode: Auto                        # the default, Recommend, only reports recommendations
    max: {cpu: 500m, memory: 256Mi}   # upper bound for each container
  template:
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox
          # awk allocates 20 MB.
          command: [awk, 'BEGIN { s = "0123456789"; while (length(s) < 20000000) s = s s; while (1) system("sleep 60") }']
          resources:
            limits: {cpu: 100m, memory: 16Mi}
