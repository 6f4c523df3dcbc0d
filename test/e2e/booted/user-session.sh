#!/bin/sh
# Process 1 of a guest on the host's file system (guest.ts). It adds the ordinary user `user`, and boots systemd with logind.
#
#   user-session.sh SHARED_DIRECTORY CHECKOUT NODE_PREFIX
set -eu
[ $$ = 1 ] || { echo "user-session.sh: must be process 1 of a guest" >&2; exit 2; }
mount -o remount,ro /
mkdir -p /run/etc/upper /run/etc/work /run/checkout /run/node
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work overlay /etc
mount --bind "$2" /run/checkout
mount --bind "$3" /run/node
# The shared directory is the only one of the host that the guest can write to.
mount -t hostfs -o "$1" hostfs /mnt
# A node offers only the size of its file system to volumes, and a build needs two.
for directory in /var /home /etc/systemd/system /usr/local/bin; do mount -t tmpfs -o mode=755,size=20g tmpfs $directory; done
mount -t tmpfs tmpfs /tmp
ln -s /run /var/run
# Each agent would otherwise spend minutes on searching the host's /usr.
echo "{\"startedAtMs\": $(date +%s000), \"paths\": []}" >/run/gantry-private-files.json

: >/etc/fstab
rm -f /etc/machine-id
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
sed -i '/^user:/d; /^[^:]*:[^:]*:1000:/d' /etc/passwd /etc/group
echo 'user:*:1000:1000::/home/user:/bin/sh' >>/etc/passwd
echo user:x:1000: >>/etc/group
echo user:100000:65536 | tee /etc/subuid >/etc/subgid
install -d -m 700 -o user -g user /home/user
printf '#!/bin/sh\nexec /run/node/bin/node /run/checkout/dist/cli/main.js "$@"\n' >/usr/local/bin/gantry
chmod 755 /usr/local/bin/gantry

cat >/etc/systemd/system/test-commands.service <<END
[Unit]
Wants=dbus.service systemd-logind.service systemd-user-sessions.service
After=dbus.service systemd-logind.service systemd-user-sessions.service
[Service]
ExecStart=/bin/sh /run/checkout/test/e2e/booted/test-commands.sh
END
exec /lib/systemd/systemd --unit=test-commands.service
