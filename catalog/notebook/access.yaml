apiVersion: v1
kind: Service
metadata:
  name: ${{ name }}
spec:
  selector: {notebook: "${{ name }}", role: server}
  ports: [{name: http, port: 8888}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ${{ name }}
  annotations:
    gantry.dev/certificate: auto
    gantry.dev/login-account: ${{ name }}
    nginx.ingress.kubernetes.io/ssl-redirect: "true"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "600"
spec:
  tls:
    - hosts: [&host "${{ name }}.${{ ns }}.${{ parameters.domain }}"]
      secretName: ${{ name }}-tls
  rules:
    - host: *host
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: "${{ name }}", port: {number: 8888}}}}]
---
# JupyterLab authenticates each request. Spark's ports are only for the notebook and its executors.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ${{ name }}
spec:
  podSelector:
    matchLabels: {notebook: "${{ name }}"}
  ingress:
    - ports: [{port: 8888}]
    - from:
        - podSelector:
            matchLabels: {notebook: "${{ name }}"}
---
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
    resources: [pods, configmaps, services, persistentvolumeclaims]
    verbs: [create, get, list, watch, patch, delete, deletecollection]
