# Starts one member under Patroni.
set -eu
umask 077
trap exit TERM

# Only the first member may create an empty database, and not if the data is to come from an archive.
if [ ! -f "$PGDATA/PG_VERSION" ] && { [ "${PATRONI_NAME##*-}" != 0 ] || [ -n "${RESTORE_FROM:-}" ]; }; then
  echo "waiting for a primary from which to copy the data"
  until pg_isready --quiet --host="$PRIMARY"; do sleep 1; done
fi
[ ! -d "$PGDATA" ] || chmod 700 "$PGDATA"

# PostgreSQL accepts only a key that others cannot read, and must reload each renewed certificate.
cat /tls/tls.pem >/scratch/tls.pem
while sleep 2; do
  cmp -s /tls/tls.pem /scratch/tls.pem && continue
  cat /tls/tls.pem >/scratch/tls.new
  mv /scratch/tls.new /scratch/tls.pem
  psql --host=/scratch --username=postgres --command='select pg_reload_conf()' >/dev/null 2>&1 || true
done &

exec patroni /settings/patroni.yaml
