# A Namespace that contains a ConfigMap and a Secret.
apiVersion: v1
kind: Namespace
metadata:
  name: team-a
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  namespace: team-a
data:
  colour: green
  motd: |
    Welcome.
---
apiVersion: v1
kind: Secret
metadata:
  name: token
  namespace: team-a
stringData:
  value: keep-me-out-of-the-logs
