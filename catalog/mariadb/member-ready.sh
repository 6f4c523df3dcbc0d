# The readiness probe of a member. It also applies the password of the Secret, and guards the volume's last free space.
set -eu
sql() { echo "$1" | mariadb --connect-timeout=3 -N; }
grow="raise its size with 'gantry app sync $APPLICATION --set size=...'"
degraded() { echo "DEGRADED $*"; exit 0; }
unready() { echo "$*"; exit 1; }

[ ! -e /tmp/volume-full ] || unready "the volume of claim mariadb-$MEMBER is full; $grow"
# Unlike SELECT, SHOW does not wait for replication.
read_status() {
  sql "show global status where variable_name rlike '^(wsrep_(local|last|cluster)_|threads_connected)';
    show global variables where variable_name in ('max_connections', 'read_only')"
}
# ALTER USER ... IDENTIFIED BY removes the login through the socket. This adds it again, beside the new password.
restore_login() {
  as_keeper() { mariadb --defaults-extra-file=/tmp/keeper.cnf --connect-timeout=3 -Ne "$1"; }
  hash=$(as_keeper "select authentication_string from mysql.user
    where user = 'mysql' and host = 'localhost' and plugin = 'mysql_native_password'")
  as_keeper "grant all on *.* to mysql@localhost
    identified via unix_socket or mysql_native_password using '${hash:-invalid}' with grant option"
}
if ! status=$(read_status 2>&1); then
  case $status in
    *'Access denied'*) restore_login ;;
    *) unready "$status" ;;
  esac
  status=$(read_status)
fi
state=unknown waiting=0
while read -r name value; do
  case $name in
    wsrep_local_state_comment) state=$value ;;
    wsrep_local_recv_queue | wsrep_local_send_queue) waiting=$((waiting + value)) ;;
    wsrep_last_committed) last_commit=$value ;;
    wsrep_cluster_size) members=$value ;;
    Threads_connected) connections=$value ;;
    max_connections) max_connections=$value ;;
    read_only) read_only=$value ;;
  esac
done <<END
$status
END
case $state in
  Synced | Donor*) ;;
  *) unready "the member's state is $state, not Synced" ;;
esac

# The Secret may be newer than the data, after a rotation or a restore. The statement reaches all members.
if [ ! -e /tmp/password-applied ]; then
  MYSQL_PWD=$APP_PASSWORD mariadb -u app </dev/null 2>/dev/null ||
    sql "alter user if exists app identified by '$APP_PASSWORD'"
  touch /tmp/password-applied
fi

# A member that cannot apply a commit leaves the cluster, and must later copy all data. Clients therefore stop writing
# while 3% of the volume, or 1 GiB, is still free. The administrator can still drop tables.
if [ $(($(stat -f -c '%a * 100 < %b * 3 && %a * %S < 1073741824' /var/lib/mysql))) = 1 ]; then
  if [ "$read_only" = OFF ]; then
    touch /tmp/read-only
    sql "set lock_wait_timeout = 2; set global read_only = on" || true
  fi
  degraded "VolumeFull: the volume of claim mariadb-$MEMBER is full, so the member refuses writes; $grow"
elif [ -e /tmp/read-only ]; then
  sql "set global read_only = off"
  rm /tmp/read-only
fi

# The age of each marker file says how long its state has lasted.
if [ $waiting = 0 ] || [ ! -e "/tmp/since-commit-$last_commit" ]; then
  rm -f /tmp/since-commit-*
  [ $waiting = 0 ] || touch "/tmp/since-commit-$last_commit"
fi
if [ "$members" -ge 3 ]; then rm -f /tmp/since-absence; else [ -e /tmp/since-absence ] || touch /tmp/since-absence; fi
has_lasted() { [ -e "/tmp/since-$1" ] && [ $(($(date +%s) - $(stat -c %Y "/tmp/since-$1"))) -ge "$2" ]; }

! has_lasted "commit-$last_commit" 20 ||
  degraded "ReplicationStalled: commits have been waiting on $MEMBER for over 20 seconds; look for a lock or a schema change with 'show processlist'"
[ "$connections" -le $((max_connections * 9 / 10)) ] ||
  degraded "TooManyConnections: over 90% of the $max_connections connections of $MEMBER are in use; make the clients' pools smaller"
# A member that only restarts is back within a minute.
! has_lasted absence 60 ||
  degraded "MemberMissing: fewer than three members are in the cluster, so the loss of another one stops the database"
