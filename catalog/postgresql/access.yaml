# Patroni sets the label role.
apiVersion: v1
kind: Service
metadata:
  name: ${{ name }}
spec:
  selector: {postgresql: "${{ name }}", role: master}
  ports: [{name: postgresql, port: 5432}]
---
$if: ${{ parameters.members > 1 }}
apiVersion: v1
kind: Service
metadata:
  name: ${{ name }}-replicas
spec:
  selector: {postgresql: "${{ name }}", role: replica}
  ports: [{name: postgresql, port: 5432}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ${{ name }}
spec:
  podSelector:
    matchLabels: {postgresql: "${{ name }}"}
  ingress:
    - from: [{podSelector: {}}]
      ports: [{port: 5432}]
    - from:
        - podSelector:
            matchLabels: {postgresql: "${{ name }}"}
---
apiVersion: v1
kind: Secret
metadata:
  name: ${{ name }}-url
  annotations: {helm.sh/resource-policy: keep}
stringData:
  ${{ name }}-url: postgresql://app:${{ passwords.password }}@${{ name }}.${{ ns }}.svc:5432/app
