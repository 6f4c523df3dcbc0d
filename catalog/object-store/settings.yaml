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
  # A filer uses only the member in its own task, because its client would wait for minutes for one on a lost node.
  filer.toml: |
    [etcd]
    enabled = true
    servers = "127.0.0.1:2379"
    timeout = "300s"
  master.toml: |
    [master.maintenance]
    sleep_minutes = 1
    scripts = """
    volume.fix.replication -apply
    volume.deleteEmpty -quietFor=24h -apply
    s3.clean.uploads -timeAgo=24h
    fs.log.purge -daysAgo=7
    """
    [master.volume_growth]
    copy_2 = 1
    copy_3 = 1
