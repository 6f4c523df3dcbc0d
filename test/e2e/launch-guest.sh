#!/bin/sh
# Runs a user-mode Linux kernel or QEMU with a high priority, and on a core without another guest if there is one.
#
#   launch-guest.sh PROGRAM [ARGUMENT...]
#
# In user-mode Linux, each system call is a switch between two host processes. That is fast only if both share a core,
# and neither waits behind other tests. In QEMU, all processes of the guest share the CPU time of one host thread.
niceness=-15
# Kernels with autogroups share the CPU among sessions, so the caller must start this script in a new session.
[ ! -e /proc/self/autogroup ] || echo $niceness >/proc/self/autogroup
for range in $(sed -n 's/^Cpus_allowed_list://p' /proc/self/status | tr , ' '); do
  for core in $(seq "${range%-*}" "${range#*-}"); do
    # The program inherits the descriptor, and so holds the lock until it ends.
    exec 9<"/sys/devices/system/cpu/cpu$core"
    flock --nonblock 9 && break 2
  done
done
exec setpriv --pdeathsig TERM taskset --cpu-list "$core" nice -n $niceness "$@"
