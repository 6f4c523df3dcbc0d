apiVersion: v1
kind: Service
metadata:
  name: ${{ name }}
spec:
  selector: {object-store: "${{ name }}", role: data}
  trafficDistribution: PreferSameNode
  ports: [{name: s3, port: 8333}]
---
apiVersion: v1
kind: Service
metadata:
  name: ${{ name }}-peers
spec:
  selector: {object-store: "${{ name }}"}
  clusterIP: None
  publishNotReadyAddresses: true
---
# Only the S3 port authenticates its clients.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ${{ name }}
spec:
  podSelector:
    matchLabels: {object-store: "${{ name }}"}
  ingress:
    - from: [{podSelector: {}}]
      ports: [{port: 8333}]
    - from:
        - podSelector:
            matchLabels: {object-store: "${{ name }}"}
---
apiVersion: v1
kind: Secret
metadata:
  name: ${{ name }}-url
stringData:
  ${{ name }}-url: http://app:${{ passwords.password }}@${{ name }}.${{ ns }}.svc:8333
---
apiVersion: v1
kind: Secret
metadata:
  name: ${{ name }}-s3
stringData:
  AWS_ENDPOINT_URL: http://${{ name }}.${{ ns }}.svc:8333
  AWS_REGION: us-east-1
  AWS_ACCESS_KEY_ID: app
  AWS_SECRET_ACCESS_KEY: ${{ passwords.password }}
  accessKeyId: app
  secretAccessKey: ${{ passwords.password }}
