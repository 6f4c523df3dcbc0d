# Recovers a database from an archive (archive.sh) into the volume of the first member.
set -eu
umask 077
trap 'exit 1' TERM
fail() { echo "error: $*" | tee /dev/termination-log; exit 1; }

request="$RESTORE_FROM ${RESTORE_TO:-}"
if [ -e "$PGDATA" ]; then
  [ "$(cat /data/restored 2>/dev/null)" != "$request" ] || exit 0
  fail "the volume already holds a database; restore into an application with another name"
fi

target=$(echo "${RESTORE_TO:-}" | sed 's/T/ /; s/Z/+00/')
limit=$(date -d "${target:-9999-01-01}" +%s)
chosen=
for base in /archive/[0-9]*/base/*; do
  [ -d "$base" ] || fail "claim $RESTORE_FROM has no base backup"
  [ "${base##*/}" -le "$limit" ] || break
  chosen=$base
done
[ -n "$chosen" ] || fail "the archive reaches back only to $(date -u -d "@${base##*/}" +%FT%TZ)"

work=/data/unfinished
rm -rf $work
mkdir $work
tar -xzf "$chosen/base.tar.gz" -C $work
tar -xzf "$chosen/pg_wal.tar.gz" -C $work/pg_wal
[ "$(cat $work/PG_VERSION)" = "$(postgres --version | grep -oE '[0-9]+' | head -n 1)" ] ||
  fail "the archive is of another major version; add --set version=$(cat $work/PG_VERSION)"
rm -f $work/patroni.dynamic.json $work/standby.signal
touch $work/recovery.signal

wal=${chosen%/base/*}/wal
# The archiver may complete and rename the newest segment at any moment, so its partial name is tried first.
cat >/scratch/recovery.conf <<CONF
listen_addresses = ''
unix_socket_directories = '/scratch'
shared_buffers = 64MB
max_wal_size = 128MB
hot_standby = off
restore_command = 'cp $wal/%f.partial %p 2>/dev/null || cp $wal/%f %p 2>/dev/null'
recovery_target_time = '$target'
recovery_target_action = promote
CONF
postgres -D $work --config-file=/scratch/recovery.conf 2>&1 | tee /scratch/log &
until pg_isready --quiet --host=/scratch --username=postgres; do
  kill -0 $! 2>/dev/null ||
    fail "$(grep -E 'FATAL|PANIC|last completed transaction' /scratch/log | grep -v 'the database system' | cut -d' ' -f5-)"
  sleep 1
done

psql --host=/scratch --username=postgres --set=ON_ERROR_STOP=1 <<SQL
set log_statement = none;
alter role postgres password '$PATRONI_SUPERUSER_PASSWORD';
alter role standby password '$PATRONI_REPLICATION_PASSWORD';
alter role app password '$APP_PASSWORD';
SQL
pg_ctl stop -D $work --timeout=3600
rm $work/postmaster.opts
echo "$request" >/data/restored
mv $work "$PGDATA"
sync -f /data
