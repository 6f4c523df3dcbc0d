apiVersion: stable.example.com/v1
kind: CronTab
metadata:
  name: hello
spec:
  cronSpec: "*/5 * * * *"
  image: busybox
