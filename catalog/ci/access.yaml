# The repository's command runs without this account.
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
  - {apiGroups: [gantry.dev], resources: [workflows], verbs: [get, list, create, patch]}
  - {apiGroups: [gantry.dev], resources: [workflowtemplates], resourceNames: ["${{ name }}"], verbs: [get]}
  - $if: ${{ parameters.alerts != "" }}
    apiGroups: [""]
    resources: [secrets]
    resourceNames: ["${{ parameters.alerts }}"]
    verbs: [get]
---
$if: ${{ parameters.publish != "" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ${{ name }}-publish
---
$if: ${{ parameters.publish != "" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ${{ name }}-publish
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: ServiceAccount, name: "${{ name }}-publish", namespace: "${{ ns }}"}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ${{ name }}
spec:
  podSelector:
    matchLabels: {ci: "${{ name }}"}
  policyTypes: [Ingress]
