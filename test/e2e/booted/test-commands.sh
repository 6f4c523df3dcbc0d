#!/bin/sh
# Runs in the guest as a service, and runs the scripts that guest-shell.ts writes to the shared directory.
set -eu
export HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# The guest's only network card leads to the namespace "outside", which is its gateway and its client.
ip netns add outside
ip link add ens3 type veth peer name gateway netns outside
ip -n outside address add 198.51.100.1/24 dev gateway
ip -n outside link set gateway up

mountpoint -q /mnt || mount -t hostfs hostfs /mnt
while :; do
  for script in /mnt/*.sh; do
    [ -e "$script" ] || continue
    name=${script%.sh}
    mv "$script" "$name.started"
    {
      status=0
      sh -e "$name.started" >"$name.out" 2>"$name.err" </dev/null || status=$?
      echo $status >"$name.status"
      mv "$name.status" "$name.exit"
    } &
  done
  sleep 0.5
done
