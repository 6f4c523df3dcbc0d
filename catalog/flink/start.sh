# Adds the template's settings to those of the image, and starts the process that the argument names.
set -eu
mkdir -p "$FLINK_CONF_DIR" /data/flink
# Flink lists its jobs in ConfigMaps that refer to files. A new volume gets a new ID, and so ignores the old lists.
ln -sn "$(echo "$APPLICATION" | cut -c1-34)-$(date +%s)" /data/flink/id 2>/dev/null || true
id=$(readlink /data/flink/id)
cp "$FLINK_HOME"/conf/log4j* "$FLINK_CONF_DIR"
cat "$FLINK_HOME/conf/config.yaml" - /settings/config.yaml >"$FLINK_CONF_DIR/config.yaml" <<CONF

kubernetes.cluster-id: $id
jobmanager.rpc.address: $POD_IP
rest.address: $POD_IP
taskmanager.host: $POD_IP
CONF
exec "$FLINK_HOME/bin/$1.sh" start-foreground
