# Flink does not authenticate its clients, so they come through exec or a port forward, which the API server checks.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ${{ name }}
spec:
  podSelector:
    matchLabels: {flink: "${{ name }}"}
  ingress:
    - from:
        - podSelector:
            matchLabels: {flink: "${{ name }}"}
---
# Flink elects its leader in one ConfigMap, and creates another for the checkpoints of each job.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ${{ name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ${{ name }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: "${{ name }}"}
subjects: [{kind: ServiceAccount, name: "${{ name }}", namespace: "${{ ns }}"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ${{ name }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, watch, create, update, patch, delete]
