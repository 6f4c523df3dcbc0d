apiVersion: v1
kind: Namespace
metadata:
  name: crontab-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: crontab-controller
  namespace: crontab-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: crontab-controller
rules:
  - apiGroups: [stable.example.com]
    resources: [crontabs]
    verbs: [list, watch]
  - apiGroups: [stable.example.com]
    resources: [crontabs/status]
    verbs: [update]
  - apiGroups: [gantry.dev]
    resources: [jobs]
    verbs: [list, watch, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: crontab-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: crontab-controller
subjects:
  - kind: ServiceAccount
    name: crontab-controller
    namespace: crontab-system
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: crontab-controller
  namespace: crontab-system
spec:
  type: Service
  replicas: 1
  template:
    spec:
      serviceAccountName: crontab-controller
      containers:
        - name: main
          image: crontab-controller:1
          resources:
            requests: {cpu: 100m, memory: 128Mi}
