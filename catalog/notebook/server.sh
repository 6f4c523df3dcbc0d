set -eu
mkdir -p $SPARK_CONF_DIR
# The driver's Pod owns the executors, so they end when the notebook stops.
cat /spark/spark-defaults.conf - >$SPARK_CONF_DIR/spark-defaults.conf <<CONF
spark.driver.host $POD_IP
spark.kubernetes.driver.pod.name $POD_NAME
CONF
PYTHONPATH=/scripts${PYTHONPATH:+:$PYTHONPATH} exec jupyter lab --config=/scripts/jupyter_settings.py
