# Mutual TLS: each task gets a certificate for the names of its Services, and trusts the cluster's CA for services.
#
#   gantry apply -f manifests/35-mutual-tls.yaml
#   gantry logs job/scribe          # 200
apiVersion: v1
kind: Service
metadata: {name: notary}
spec: {selector: {app: notary}, ports: [{port: 8443}]}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: notary}
spec:
  type: Service
  template:
    metadata: {labels: {app: notary}}
    spec:
      volumes:
        - name: identity
          projected:
            sources:
              - podCertificate: {signerName: gantry.dev/service, keyPath: tls.key, certificateChainPath: tls.crt}
              - clusterTrustBundle: {signerName: gantry.dev/service, path: ca.crt}
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          # The server rejects clients without a certificate from that CA.
          command: [openssl, s_server, -accept, "8443", -www, -quiet, -cert, /tls/tls.crt, -key, /tls/tls.key, -CAfile, /tls/ca.crt, -Verify, "1", -verify_return_error]
          ports: [{containerPort: 8443}]
          volumeMounts: [{name: identity, mountPath: /tls}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: scribe}
spec:
  template:
    spec:
      volumes:
        - name: identity
          projected:
            sources:
              - podCertificate: {signerName: gantry.dev/service, keyPath: tls.key, certificateChainPath: tls.crt}
              - clusterTrustBundle: {signerName: gantry.dev/service, path: ca.crt}
      containers:
        - name: main
          command: [curl, -sS, --retry, "30", --retry-all-errors, --retry-delay, "1", -o, /dev/null, -w, "%{http_code}\n", --cacert, /tls/ca.crt, --cert, /tls/tls.crt, --key, /tls/tls.key, "https://notary.default.svc:8443/"]
          volumeMounts: [{name: identity, mountPath: /tls}]
