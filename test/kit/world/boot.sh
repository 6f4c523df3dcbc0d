#!/bin/sh
# Process 1 of a machine (machine.ts). It runs in new namespaces, in the directory that is the machine's disk. It prints its
# PID on the host when the machine is ready, and ends with its standard input, so no machine outlives its test.
#
#   SYSTEM=[ROOT_DIRECTORY] boot.sh NAME DNS_SERVER CA_PEM [HOST_DIRECTORY MOUNT_POINT]...
set -eu
[ $$ = 1 ] || { echo "boot.sh: must be process 1 of a new PID namespace" >&2; exit 2; }
name=$1 dns=$2 ca=$3
shift 3
umask 022
read -r pid _ </proc/self/stat

mount --bind . .
cd "$PWD"
chmod 755 .
mkdir -p dev home mnt proc root run sys tmp var/cache var/lib var/log var/tmp
chmod 1777 tmp var/tmp
chmod 700 root
ln -s /run var/run
for link in bin sbin lib lib64; do [ ! -e /usr/$link ] || ln -s usr/$link $link; done
for shared in usr etc; do
  mkdir -p $shared .upper/$shared .work/$shared
  mount -t overlay -o "lowerdir=$SYSTEM/$shared,upperdir=.upper/$shared,workdir=.work/$shared" overlay $shared
done
while [ $# -gt 0 ]; do
  mkdir -p ".$2"
  mount --bind -o ro "$1" ".$2"
  shift 2
done
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t tmpfs -o mode=755 tmpfs run
mount --rbind /sys/fs/cgroup sys/fs/cgroup
# New loop devices appear only in the host's /dev.
mount --rbind /dev dev
mount -t tmpfs tmpfs dev/shm
mount -t tmpfs -o mode=755 tmpfs dev/net
mknod -m 666 dev/net/tun c 10 200
pivot_root . mnt
cd /
umount --lazy /mnt
mount --make-rshared /

hostname "$name"
# A new network namespace inherits this setting from the host.
sysctl -qw net.ipv4.ip_forward=0
rm -rf /etc/hosts /etc/resolv.conf /etc/machine-id /etc/gantry /etc/ssl/certs /usr/local/bin/gantry
printf '127.0.0.1 localhost\n::1 localhost\n127.0.1.1 %s\n' "$name" >/etc/hosts
echo "nameserver $dns" >/etc/resolv.conf
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
mkdir -p /etc/ssl/certs
echo "$ca" >/etc/ssl/certs/ca-certificates.crt

sed -i '/^user:/d; /^[^:]*:[^:]*:1000:/d' /etc/passwd /etc/group
echo user:x:1000:1000::/home/user:/bin/bash >>/etc/passwd
echo user:x:1000: >>/etc/group
echo user:100000:65536 | tee /etc/subuid >/etc/subgid
mkdir -p /run/user /run/lock
mkdir -m 700 /home/user /run/user/1000
for home in /root /home/user; do
  printf '%s\n' registry=https://registry.npmjs.org/ cafile=/etc/ssl/certs/ca-certificates.crt update-notifier=false >$home/.npmrc
  printf '[user]\nname = developer\nemail = developer@example.com\n[init]\ndefaultBranch = main\n' >$home/.gitconfig
done
chown -R user:user /home/user /run/user/1000

printf '#!/bin/sh\nexec node -- /opt/gantry/dist/cli/main.js "$@"\n' >/usr/local/bin/gantry
chmod 755 /usr/local/bin/gantry
# The host's kubectl may be too old.
[ ! -e /opt/tools/bin/kubectl ] || ln -sf /opt/tools/bin/kubectl /usr/local/bin/

echo "$pid"
# The shell reaps orphans while it waits.
cat >/dev/null
