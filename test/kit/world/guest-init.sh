#!/bin/sh
# Process 1 of a guest (guest.ts). It reads a script in base64 from each line of a virtio port, runs it, and answers with
# a line: the exit code, and the standard output and error in base64. With WITH_SYSTEMD, it does that in the
# background, and systemd becomes process 1.
set -eu
export HOME=/root LANG=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs /run
mount -t devtmpfs devtmpfs /dev
mkdir /dev/pts /dev/shm /run/lock
mount -t devpts devpts /dev/pts
mount -t tmpfs tmpfs /dev/shm
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
mount --make-rshared /
hostname --file /etc/hostname
# No udev loads the drivers. The kernel loads other modules, such as WireGuard's, when a program asks for them.
modprobe --all virtio_pci virtio_net virtio_console
/opt/release/dist/engines/fallback/ip -batch /etc/network.batch

until port=$(ls /dev/vport* 2>/dev/null); do sleep 0.2; done
serve() {
  exec 3<>"$port"
  cd
  echo ready >&3
  while read -r script <&3; do
    echo "$script" | base64 -d >/run/script
    # The previous script may have left a process that still writes to these files.
    rm -f /run/script.out /run/script.err
    status=0
    timeout -k5 900 sh -e /run/script </dev/null >/run/script.out 2>/run/script.err 3<&- || status=$?
    echo "$status $(base64 -w0 /run/script.out) $(base64 -w0 /run/script.err)" >&3
  done
}

if [ -z "${WITH_SYSTEMD:-}" ]; then
  serve
else
  {
    until [ -S /run/dbus/system_bus_socket ]; do sleep 0.5; done
    serve
  } &
  exec /lib/systemd/systemd
fi
