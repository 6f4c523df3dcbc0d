# Starts one member. It joins the running cluster. If there is none, all three members compare their data, and the one
# with the last commit forms the cluster.
set -eu
trap exit TERM
data=/var/lib/mysql/data
position_port=4569
address_of() { echo "$CLUSTER-$1.$CLUSTER-members.$DOMAIN"; }
set -- --wsrep-node-name="$MEMBER" --wsrep-node-address="$POD_IP" \
  --wsrep-cluster-address="gcomm://$(address_of 0),$(address_of 1),$(address_of 2)"

create_database() {
  work=/var/lib/mysql/unfinished
  rm -rf $work
  mariadb-install-db --no-defaults --datadir=$work --skip-test-db --skip-name-resolve --auth-root-socket-user=mysql >/dev/null
  mariadbd --no-defaults --datadir=$work --bootstrap <<SQL
flush privileges;
create database app character set utf8mb4;
create user app identified by '$APP_PASSWORD';
grant all on app.* to app;
SQL
  # This fails, instead of replacing anything, if the member has a part of a database.
  rmdir $data
  mv $work $data
}

# On a full volume the server would crash, and its restart would be delayed for minutes, even if the volume has grown.
rm -f /tmp/password-applied /tmp/read-only /tmp/since-* $data/ibtmp1
has_room() { [ $(($(stat -f -c '%a * %S' /var/lib/mysql))) -ge 20971520 ]; }
has_room || echo "no space left on the volume; waiting for it to grow"
until has_room; do
  touch /tmp/volume-full
  sleep 1
done
rm -f /tmp/volume-full

# The number of the member's last commit. A member without a whole database has -2.
last_commit=-2
mkdir -p $data
if [ -d $data/mysql ] && [ ! -e $data/sst_in_progress ]; then
  mariadbd "$@" --wsrep-recover >/tmp/recovery.log 2>&1 || true
  position=$(sed -n 's/.*Recovered position: *//p' /tmp/recovery.log)
  [ -n "$position" ] || { cat /tmp/recovery.log; exit 1; }
  set -- "$@" --wsrep-start-position="$position"
  last_commit=$(echo "$position" | cut -d: -f2 | cut -d, -f1)
fi

# Only a member that waits answers, so three answers prove that no cluster runs.
newest_member() {
  answers=$(for index in 0 1 2; do socat -u -T2 "TCP:$(address_of $index):$position_port,connect-timeout=2" - 2>/dev/null || true; done)
  [ "$(echo "$answers" | sort -u | grep -c " $CLUSTER-[012]$")" != 3 ] || echo "$answers" | sort -k1,1nr -k2 | head -n 1 | cut -d' ' -f2
}

echo "$last_commit $MEMBER" >/tmp/position
socat -U "TCP-LISTEN:$position_port,fork,reuseaddr" OPEN:/tmp/position &
echo "last commit: $last_commit; waiting for a running cluster, or for all three members"
is_first=false
until socat -u /dev/null "TCP:$CLUSTER.$DOMAIN:3306,connect-timeout=2" 2>/dev/null; do
  if [ "$(newest_member)" = "$MEMBER" ] || [ -e /tmp/form-cluster ]; then
    is_first=true
    break
  fi
  sleep 1
done
kill $!
wait

if $is_first; then
  rm -f /tmp/form-cluster
  [ "$last_commit" != -2 ] || create_database
  [ ! -f $data/grastate.dat ] || sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 1/' $data/grastate.dat
  set -- "$@" --wsrep-new-cluster
fi
# The probe and the state transfers log in as mysql@localhost. If the administrator changes that account, the probe
# repairs it through this one, which each member creates for itself.
read -r password </proc/sys/kernel/random/uuid
(
  umask 077
  printf '[client]\nuser = keeper\npassword = %s\n' "$password" >/tmp/keeper.cnf
  cat >/tmp/keeper.sql <<SQL
set wsrep_on = off;
grant all on *.* to keeper@localhost identified by '$password' with grant option;
SQL
)
exec mariadbd "$@" --init-file=/tmp/keeper.sql
