# Streams the write-ahead log into /archive, and takes a base backup every day.
#
#   /archive/SERIES/wal/       a log without gaps
#   /archive/SERIES/base/END/  a base backup; END is the primary's time when it finished, in seconds since 1970
#   /archive/current           a link to the series that is being written
set -eu
trap exit TERM
cd /archive
# Without these limits, a connection to a lost node would stay open for many minutes.
primary="dbname=postgres tcp_user_timeout=15000 keepalives_idle=5 keepalives_interval=5"

start_series() {
  series=$(date +%s)
  mkdir -p "$series/wal" "$series/base"
  ln -sfn "$series" current
}

stream_log() {
  pg_receivewal --dbname="$primary" --directory=current/wal --slot=archive --synchronous --status-interval=2 \
    --no-loop 2>&1 | tee /scratch/errors
  if grep -qE "already been removed|not in this server's history" /scratch/errors; then
    echo "the primary cannot continue the archived log; starting a new series"
    start_series
  fi
}

back_up() {
  series=$(readlink current)
  # A base backup is useful only if the archived log begins before it.
  [ -n "$(ls "$series/wal")" ] && [ -z "$(find "$series/base" -name base.tar.gz -mmin -1440)" ] || return 0
  rm -rf unfinished
  pg_basebackup --dbname="$primary" --pgdata=unfinished --format=tar --compress=1 --checkpoint=fast || return 1
  end=$(psql "$primary" -XAtc 'select ceil(extract(epoch from now()))') || return 1
  mv unfinished "$series/base/$end" || return 1
  echo "base backup $series/base/$end is complete"
  expire $((end - ARCHIVE_DAYS * 86400))
}

# Keeps the last base backup that finished before the given time, and everything after that backup.
expire() {
  oldest=
  for base in [0-9]*/base/*; do
    [ "${base##*/}" -le "$1" ] || break
    [ -z "$oldest" ] || rm -r "$oldest"
    oldest=$base
  done
  [ -n "$oldest" ] || return 0
  for old in [0-9]*; do [ "$old" -ge "${oldest%%/*}" ] || rm -r "$old"; done
  first=$(tar -tzf "$oldest/pg_wal.tar.gz" | grep -E '^[0-9A-F]{24}$' | sort | head -n 1)
  pg_archivecleanup "${oldest%%/*}/wal" "$first"
}

[ -d current ] || start_series
while sleep 1; do stream_log || true; done &
while sleep 5; do back_up || sleep 30; done &
# PostgreSQL can recover to a point in time only if the log has a later commit, so an idle database gets empty ones.
while sleep 10; do psql "$primary" -XAtc "select pg_logical_emit_message(true, 'archive', '')" >/dev/null || true; done &
wait
