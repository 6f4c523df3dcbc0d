# The recovery that a restore and a proof share. The caller sets `work`, the new data directory, and defines `fail`.
# shellcheck disable=SC2154
local_server='--host=/scratch --username=postgres'

unpack() {
  rm -rf "$work" && mkdir -m 700 "$work" &&
    tar -xzf "$1/base.tar.gz" -C "$work" && tar -xzf "$1/pg_wal.tar.gz" -C "$work/pg_wal"
}

stop_server() { [ ! -e "$work/postmaster.pid" ] || pg_ctl stop --silent -D "$work" --mode="$1" --timeout=3600; }

# recover BASE TARGET [OPTIONS OF POSTGRES]
# Starts a server on the unpacked backup, and waits until it has replayed the log up to the target time, or to the end
# if the target is empty. Sets `reached` to the time of the last commit.
recover() {
  series=${1%%/*} backup=$1 target=$2
  shift 2
  use_version "$(cat "$work/PG_VERSION")"
  last_segment=$(segments "$series" | tail -n 1)
  promised=$(modified "$series/until")
  backup_end=$(base_position "$backup" End)
  prepared=$(pg_controldata "$work" | sed -n 's/^max_prepared_xacts setting: *//p')

  rm -f "$work/patroni.dynamic.json" "$work/standby.signal"
  touch "$work/recovery.signal" "$work/postgresql.auto.conf"
  # The settings of ALTER SYSTEM would override those below.
  mv "$work/postgresql.auto.conf" /scratch/postgresql.auto.conf
  echo 'local all postgres trust' >/scratch/pg_hba.conf
  cat >/scratch/recovery.conf <<CONF
listen_addresses = ''
unix_socket_directories = '/scratch'
hba_file = '/scratch/pg_hba.conf'
log_line_prefix = ''
max_wal_size = 64MB
min_wal_size = 32MB
hot_standby = off
autovacuum = off
max_prepared_transactions = $((${prepared:-0} + 100))
max_replication_slots = 100
# A subscription of this copy would take changes away from the real database.
max_logical_replication_workers = 0
restore_command = 'sh /scripts/restore-fetch.sh $series %f "$work/%p" $(segment_number "${backup_end:-0/0}")'
recovery_target_time = '$target'
recovery_target_action = promote
CONF
  log=/scratch/recovery.log
  # The lock of a server that was killed may name a process ID that is in use again.
  rm -f /scratch/.s.PGSQL.*
  postgres -D "$work" --config-file=/scratch/recovery.conf "$@" >$log 2>&1 &
  until grep -qs '^ready' "$work/postmaster.pid"; do
    kill -0 $! 2>/dev/null ||
      fail "$(grep -E '^(FATAL|PANIC|gzip|cat|truncate)|last completed transaction|by signal' $log | head -n 4 | tr -s '\n ' ' ')"
    sleep 1
  done

  replayed=$(psql $local_server -XAtqc "select pg_last_wal_replay_lsn(),
    greatest(${backup##*/}, floor(extract(epoch from pg_last_xact_replay_timestamp())))" 2>>$log) ||
    fail "the restored server does not answer: $(tail -n 1 $log)"
  reached=${replayed#*|}
  [ -n "$target" ] || has_reached_end ||
    fail "the log is damaged or incomplete after $(shown_time "$reached"); only earlier times can be restored"
}

# PostgreSQL takes any missing segment or invalid record for the end of the log, and reports success.
has_reached_end() {
  # The tolerance allows for the clocks of different primaries.
  [ $((reached + 30)) -ge "$promised" ] || return 1
  [ -z "$last_segment" ] || grep -q "restored log file \"${last_segment%.*}\"" $log ||
    [ "$(segment_number "${replayed%|*}")" -ge "$(segment_number "$last_segment")" ]
}
