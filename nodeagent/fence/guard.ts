/**
 * The guard is a small shell process that outlives the agent. If the node has not renewed its lease by a
 * deadline, the guard kills the tasks that have runPolicy AtMostOnce. It does so even if the agent is
 * partitioned, frozen or dead. Such a task therefore never runs at the same time as a task that replaces it.
 * The guard reads these files:
 *
 *   DIR/deadline      first field: seconds since boot; an unreadable file counts as expired
 *   DIR/tasks/<uid>   the cgroup directory of one task
 *
 * Invariant: each node has one guard, identified by its PID and start time. The guard exits when DIR/tasks is
 * empty.
 */
import { join } from 'node:path';
import { systemClock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import { readState, writeState } from '../../lib/state-file.ts';
import { startDetached } from '../runtime/detached-process.ts';
import { isRunning, type ProcessId } from '../runtime/process-id.ts';

const endPollMs = 10;

/**
 * The script of the guard process, which kills AtMostOnce tasks if the node does not renew its lease by a
 * deadline. It is written in POSIX shell, so that it runs in both busybox and dash. A single kill is not
 * enough, because a process may fork before it is killed. The script therefore repeats the kill every second,
 * until a lease renewal extends the deadline.
 */
const script = `
cd "$1" || exit 1
isEmpty() { [ -z "$(ls tasks)" ]; }
while :; do
  # What was listed before the record goes is seen here; what is listed after it starts another guard.
  if isEmpty; then rm -f guard.json; isEmpty && exit; fi
  deadline=0
  read -r deadline rest <deadline
  case $deadline in ''|*[!0-9]*) deadline=0 ;; esac
  read -r now rest </proc/uptime
  if [ "\${now%%.*}" -ge "$deadline" ]; then
    for task in tasks/*; do
      read -r group <"$task" || continue
      find "$group" -name cgroup.procs -exec cat {} + | while read -r pid; do kill -9 "$pid"; done
    done
  fi
  sleep 1
done 2>/dev/null`;

/**
 * Starts the guard process unless it is already running. The guard kills this node's AtMostOnce tasks if the
 * node fails to renew its lease in time.
 */
export async function ensureGuard(directory: string): Promise<void> {
  const known = await knownGuard(directory);
  if (known && isRunning(known)) return;
  const guard = await startDetached('/bin/sh', ['-c', script, 'gantry-guard', directory], {
    stdio: 'ignore',
  });
  await writeState(join(directory, 'guard.json'), guard);
}

/**
 * Stops the watchdog process that kills AtMostOnce tasks when the node's lease expires. The watchdog outlives
 * the agent, so node teardown has to stop it explicitly. Resolves when the watchdog has exited.
 */
export async function endGuard(directory: string): Promise<void> {
  const known = await knownGuard(directory);
  if (!known || !isRunning(known)) return;
  process.kill(known.pid, 'SIGKILL');
  await poll(() => !isRunning(known), { clock: systemClock, intervalMs: endPollMs });
}

async function knownGuard(directory: string): Promise<ProcessId | undefined> {
  return readState(join(directory, 'guard.json'));
}
