apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-scripts
data: ${{ files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-environment
data:
  STORE: ${{ name }}
  NAMESPACE: ${{ ns }}
  PROTECTION: ${{ parameters.protection }}
  PEERS: ${{ name }}-peers.${{ ns }}.svc.cluster.local
  MASTERS: ${{ ["0", "1", "2"].map(i, name + "-index-" + i + "." + name + "-peers." + ns + ".svc.cluster.local:9333").join(",") }}
  FILERS: ${{ ["0", "1", "2"].map(i, name + "-index-" + i + "." + name + "-peers." + ns + ".svc.cluster.local:8888").join(",") }}
  GOMEMLIMIT: ${{ string(int(quantity(parameters.memory).asApproximateFloat()) * 3 / 4) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-settings
data:
  # A filer uses only the helper in its own task, because its client would wait for minutes for one on a lost node.
  filer.toml: |
    [etcd]
    enabled = true
    servers = "127.0.0.1:2378"
    timeout = "300s"
  master.toml: |
    [master.maintenance]
    sleep_minutes = 1
    scripts = """
    volume.deleteEmpty -quietFor=24h -apply
    s3.clean.uploads -timeAgo=24h
    fs.log.purge -daysAgo=7
    """
    [master.volume_growth]
    copy_2 = 1
    copy_3 = 1
---
$if: ${{ parameters.protection == "full" }}
apiVersion: v1
kind: Secret
metadata:
  name: ${{ name }}-security
stringData:
  # SeaweedFS reads these certificates again every five hours, and the agent renews them eight hours before they expire.
  # HTTP between the servers carries only encrypted chunks. It stays plain, because 4.18 would never reload for it.
  security.toml: |
    [grpc]
    ca = "/etc/seaweedfs/ca.crt"
    master = {cert = "/etc/seaweedfs/tls.pem", key = "/etc/seaweedfs/tls.pem"}
    filer = {cert = "/etc/seaweedfs/tls.pem", key = "/etc/seaweedfs/tls.pem"}
    volume = {cert = "/etc/seaweedfs/tls.pem", key = "/etc/seaweedfs/tls.pem"}
    s3 = {cert = "/etc/seaweedfs/tls.pem", key = "/etc/seaweedfs/tls.pem"}
    client = {cert = "/etc/seaweedfs/tls.pem", key = "/etc/seaweedfs/tls.pem"}

    # Closes the filers' HTTP API. Without this key, SeaweedFS also signs session tokens with one from the index.
    [jwt.filer_signing]
    key = "${{ keys.signing }}"
    read = {key = "${{ keys.signing }}"}
