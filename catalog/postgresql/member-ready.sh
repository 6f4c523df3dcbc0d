# A replica that does not stream is not ready, because it serves old data and cannot confirm commits.
state=$(psql --host=/scratch --username=postgres -XAtc "select not pg_is_in_recovery()
  or exists (select from pg_stat_wal_receiver where status = 'streaming')") || exit 1
[ "$state" = t ] || { echo "this replica does not stream from a primary"; exit 1; }
