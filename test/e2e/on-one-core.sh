#!/bin/sh
# Runs a command on one core, if possible one on which this script runs no other command.
#
#   on-one-core.sh COMMAND [ARGUMENT...]
#
# A system call in user-mode Linux is a switch between two host processes, which is fast only if they share a core.
for range in $(sed -n 's/^Cpus_allowed_list://p' /proc/self/status | tr , ' '); do
  for core in $(seq "${range%-*}" "${range#*-}"); do
    # The command inherits the descriptor, and so holds the lock until it ends.
    exec 9<"/sys/devices/system/cpu/cpu$core"
    flock --nonblock 9 && break 2
  done
done
exec taskset --cpu-list "$core" "$@"
