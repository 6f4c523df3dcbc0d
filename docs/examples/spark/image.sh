#!/bin/bash
# Builds an Apache Spark image with Python and a JDK from conda-forge packages, without Docker:
#   docs/examples/spark/image.sh spark.tar && gantry image load spark.tar
# Requires micromamba and 3 GB of temporary disk space.
set -eu
archive=$(realpath "${1:?usage: image.sh ARCHIVE}")
here=$(realpath "$(dirname "$0")")
scratch=$(mktemp -d "$(dirname "$archive")/spark-image.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
root=$scratch/root conda=$scratch/root/opt/conda

# Include the C library, so that the image does not depend on this machine.
install=(micromamba --yes --prefix "$conda" --relocate-prefix /opt/conda --channel conda-forge)
"${install[0]}" create "${install[@]:1}" python=3.12 openjdk=17 py4j bash coreutils grep sysroot_linux-64=2.34
"${install[0]}" install "${install[@]:1}" --no-deps pyspark=4.1

mkdir -p "$root"/{bin,usr/bin,etc,tmp,lib64}
chmod 1777 "$root/tmp"
cp -P "$conda"/x86_64-conda-linux-gnu/sysroot/lib64/*.so* "$root/lib64"
ln -s /opt/conda/bin/bash "$root/bin/bash"
ln -s bash "$root/bin/sh"
ln -s /opt/conda/bin/env "$root/usr/bin/env"
echo 'root:x:0:0:root:/tmp:/bin/sh' >"$root/etc/passwd"
install -m 755 "$here/entrypoint.sh" "$root/opt/entrypoint.sh"
rm -rf "$conda"/{x86_64-conda-linux-gnu,conda-meta,include,lib/jvm/jmods,lib/jvm/include} "$conda"/lib/*.a

tar --create --file "$scratch/layer.tar" --directory "$root" --numeric-owner --owner 0 --group 0 .
digest=$(sha256sum "$scratch/layer.tar")
cat >"$scratch/config.json" <<END
{
  "architecture": "amd64",
  "os": "linux",
  "config": {
    "Entrypoint": ["/opt/entrypoint.sh"],
    "WorkingDir": "/tmp",
    "Env": [
      "PATH=/opt/conda/bin:/opt/conda/lib/jvm/bin",
      "JAVA_HOME=/opt/conda/lib/jvm",
      "SPARK_HOME=/opt/conda/lib/python3.12/site-packages/pyspark"
    ]
  },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:${digest%% *}"] }
}
END
echo '[{"Config": "config.json", "RepoTags": ["spark:4.1"], "Layers": ["layer.tar"]}]' >"$scratch/manifest.json"
tar --create --file "$archive" --directory "$scratch" manifest.json config.json layer.tar
