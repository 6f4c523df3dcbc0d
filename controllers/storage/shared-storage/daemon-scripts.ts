/**
 * The shell scripts that prepare and start Ceph's daemons. Each can be interrupted at any line.
 *
 * Invariant: no script deletes file data. A store that Ceph no longer lists is renamed instead.
 */

/**
 * Starts every script. Links os-release, without which a Ceph manager keeps logging errors. Restricts /store, because a
 * new local volume is writable by everyone.
 */
const prologue = (program: string): string => `PATH=$PATH:/usr/sbin
command -v ${program} >/dev/null || { echo "this node has no ${program}: run 'gantry storage install' on it" >&2; exit 1; }
ln -s /usr/lib/os-release /etc/os-release 2>/dev/null || true
umask 077
chmod 700 /store
mkdir -p "/store/$FSID"
cd "/store/$FSID"`;

/** Discards the state of a monitor that was removed from Ceph, because it cannot rejoin with its old cluster maps. */
export const monitorScript = `${prologue('ceph-mon')}
if [ -d "$ID" ] && map=$(timeout 5 ceph mon dump 2>/dev/null); then
  echo "$map" | grep -q " mon\\.$ID$" || rm -r "$ID"
fi
if [ ! -d "$ID" ]; then
  if [ -e /config/first-monitors ]; then
    xargs monmaptool /tmp/monmap --create --clobber --fsid "$FSID" </config/first-monitors
  else
    ceph mon getmap -o /tmp/monmap
  fi
  rm -rf new-monitor
  ceph-mon --mkfs -i "$ID" --mon-data "$PWD/new-monitor" --monmap /tmp/monmap --keyring /keys/keyring
  sync -f .
  mv new-monitor "$ID"
fi
unset CEPH_ARGS
exec ceph-mon -f -i "$ID" --mon-data "$PWD/$ID" --public-addrv "[v2:$MONITOR_ADDRESS]"`;

const statelessScript = (type: string, caps: string): string => `${prologue(`ceph-${type}`)}
ceph auth get-or-create "${type}.$ID" ${caps} -o /tmp/keyring
unset CEPH_ARGS
exec ceph-${type} -f -i "$ID" --${type}-data /tmp --keyring /tmp/keyring --public-addr "$ADDRESS"`;

export const managerScript = statelessScript('mgr', "mon 'allow profile mgr' osd 'allow *' mds 'allow *'");

export const metadataScript = statelessScript(
  'mds',
  "mon 'allow profile mds' mgr 'allow profile mds' osd 'allow rwx' mds allow",
);

/** Starts an OSD. Safe to repeat, because `osd new` returns the same ID for the same UUID and key. */
export const dataScript = `${prologue('ceph-osd')}
map=$(ceph -n client.bootstrap-osd osd dump)
if [ -e osd/created ] && ! echo "$map" | grep -q "$(cat osd/uuid)"; then
  aside=osd.removed-$(date +%s)
  echo "Ceph has removed this node's store; starting a new one and keeping the old one as $aside" >&2
  mv osd "$aside"
fi
if [ ! -d osd ]; then
  mkdir -p new-osd
  cat /proc/sys/kernel/random/uuid >new-osd/uuid
  ceph-authtool --gen-print-key >new-osd/key
  sync -f .
  mv new-osd osd
fi
if [ ! -e osd/created ]; then
  id=$(echo "{\\"cephx_secret\\": \\"$(cat osd/key)\\"}" | ceph -n client.bootstrap-osd osd new "$(cat osd/uuid)" -i -)
  find osd -mindepth 1 ! -name uuid ! -name key -delete
  echo "[osd.$id]\nkey = $(cat osd/key)" >osd/keyring
  truncate -s "$BYTES" osd/block
  CEPH_ARGS= ceph-osd --mkfs --no-mon-config -i "$id" --osd-data "$PWD/osd" --osd-uuid "$(cat osd/uuid)"
  sync -f .
  touch osd/created
  sync -f .
fi
unset CEPH_ARGS
exec ceph-osd -f -i "$(cat osd/whoami)" --osd-data "$PWD/osd" --keyring "$PWD/osd/keyring" \\
  --public-addr "$ADDRESS" --crush-location "root=default host=$CRUSH_HOST"`;
