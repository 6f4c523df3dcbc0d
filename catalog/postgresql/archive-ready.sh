# The archiver is ready if a restore could reach the present.
if [ -z "$(find /archive/current/base/ -name base.tar.gz -mmin -2880)" ]; then
  echo "the archive has no base backup from the last two days"
  exit 1
fi
state=$(psql postgres -XAtc "select active and pg_current_wal_lsn() - restart_lsn < 128e6
  from pg_replication_slots where slot_name = 'archive'") || exit 1
[ "$state" = t ] || { echo "the archiver does not receive the write-ahead log, or is far behind"; exit 1; }
