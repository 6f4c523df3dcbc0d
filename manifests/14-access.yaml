# A task that reads its namespace through the API, with the token of a service account that has the role `view`.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: reader
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: readers-view
subjects:
  - kind: ServiceAccount
    name: reader
    namespace: default
roleRef:
  kind: ClusterRole
  name: view
---
apiVersion: gantry.dev/v1
kind: Job
metadata:
  name: reads
spec:
  template:
    spec:
      serviceAccountName: reader
      containers:
        - name: main
          command:
            - sh
            - -c
            - |
              cd /var/run/secrets/kubernetes.io/serviceaccount
              server=https://$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT
              curl --fail --silent --show-error --cacert ca.crt --header "Authorization: Bearer $(cat token)" \
                "$server/apis/gantry.dev/v1/namespaces/$(cat namespace)/jobs"
