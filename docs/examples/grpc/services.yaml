# Two gRPC services: checkout finds the replicas of prices by name, balances over them, and both verify each other.
apiVersion: v1
kind: ConfigMap
metadata: {name: grpc-programs}
data:
  identity.py: |
    from pathlib import Path

    def read_identity():
        """Returns the CA, and one text with the key and the certificate. The node renews them while the task runs."""
        return Path("/tls/ca.crt").read_bytes(), Path("/tls/identity.pem").read_bytes()
  prices.py: |
    import os, signal
    from concurrent.futures import ThreadPoolExecutor
    import grpc
    from identity import read_identity

    def quote(item, context):
        # Every task of the cluster can get a certificate, so the server checks whose it is.
        if os.environ["CALLER"].encode() not in context.peer_identities():
            context.abort(grpc.StatusCode.PERMISSION_DENIED, "only checkout may ask for prices")
        return f"{item.decode()} costs 3, says {os.environ['GANTRY_TASK_NAME']}".encode()

    def certificates():
        ca, own = read_identity()
        return grpc.ssl_server_certificate_configuration([(own, own)], ca)

    methods = grpc.method_handlers_generic_handler("shop.Prices", {"Quote": grpc.unary_unary_rpc_method_handler(quote)})
    # A client looks for new replicas only when one of its connections ends.
    server = grpc.server(ThreadPoolExecutor(), [methods], options=[("grpc.max_connection_age_ms", 30_000)])
    server.add_secure_port("[::]:8443", grpc.dynamic_ssl_server_credentials(certificates(), certificates, True))
    signal.signal(signal.SIGTERM, lambda *_: server.stop(5))
    server.start()
    server.wait_for_termination()
  checkout.py: |
    import os, time
    import grpc
    from identity import read_identity

    options = [("grpc.lb_policy_name", "round_robin"), ("grpc.dns_min_time_between_resolutions_ms", 5000)]
    while True:
        ca, own = read_identity()
        with grpc.secure_channel(os.environ["PRICES"], grpc.ssl_channel_credentials(ca, own, own), options) as channel:
            while read_identity() == (ca, own):
                try:
                    print(channel.unary_unary("/shop.Prices/Quote")(b"tea", timeout=10).decode(), flush=True)
                except grpc.RpcError as error:
                    print("failed:", error.details(), flush=True)
                time.sleep(1)
---
# A cluster IP would balance connections, and a gRPC client has only one. A headless Service gives it all addresses.
apiVersion: v1
kind: Service
metadata: {name: prices}
spec: {clusterIP: None, selector: {app: prices}, ports: [{name: grpc, port: 8443}]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: checkout}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: prices}
spec:
  type: Service
  replicas: 2
  template:
    metadata: {labels: {app: prices}}
    spec:
      hostNetwork: false
      volumes:
        - {name: programs, configMap: {name: grpc-programs}}
        - name: tls
          projected:
            sources:
              - podCertificate: {signerName: gantry.dev/service, credentialBundlePath: identity.pem}
              - clusterTrustBundle: {signerName: gantry.dev/service, path: ca.crt}
      containers:
        - name: main
          image: grpc-python:1
          command: [python3, /programs/prices.py]
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: CALLER, value: "spiffe://cluster.local/ns/$(NAMESPACE)/sa/checkout"}
          readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 2}
          resources: {requests: {cpu: 50m, memory: 64Mi}}
          volumeMounts: [{name: programs, mountPath: /programs}, {name: tls, mountPath: /tls}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: checkout}
spec:
  type: Service
  after: [{job: prices}]
  template:
    spec:
      hostNetwork: false
      serviceAccountName: checkout
      terminationGracePeriodSeconds: 1
      volumes:
        - {name: programs, configMap: {name: grpc-programs}}
        - name: tls
          projected:
            sources:
              - podCertificate: {signerName: gantry.dev/service, credentialBundlePath: identity.pem}
              - clusterTrustBundle: {signerName: gantry.dev/service, path: ca.crt}
      containers:
        - name: main
          image: grpc-python:1
          command: [python3, /programs/checkout.py]
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: PRICES, value: "dns:///prices.$(NAMESPACE).svc.cluster.local:8443"}
          resources: {requests: {cpu: 50m, memory: 64Mi}}
          volumeMounts: [{name: programs, mountPath: /programs}, {name: tls, mountPath: /tls}]
