#!/bin/sh
# Runs a user-mode Linux kernel with a high priority, and on a core without another guest if there is one.
#
#   launch-guest.sh KERNEL [ARGUMENT...]
#
# Each system call in a guest is a switch between two host processes. That is fast only if both share a core, and neither
# waits behind other tests.
niceness=-15
# Kernels with autogroups share the CPU among sessions, so the caller must start this script in a new session.
[ ! -e /proc/self/autogroup ] || echo $niceness >/proc/self/autogroup
for range in $(sed -n 's/^Cpus_allowed_list://p' /proc/self/status | tr , ' '); do
  for core in $(seq "${range%-*}" "${range#*-}"); do
    # The kernel inherits the descriptor, and so holds the lock until it ends.
    exec 9<"/sys/devices/system/cpu/cpu$core"
    flock --nonblock 9 && break 2
  done
done
exec setpriv --pdeathsig TERM taskset --cpu-list "$core" nice -n $niceness "$@"
