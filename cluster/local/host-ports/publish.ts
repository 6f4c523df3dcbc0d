/** What a command does to publish ports on the machine: check them, and wait until they are open. */

import { formatHostPort, type HostPort } from '../../../api/kinds/services/host-ports.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode } from '../../../lib/errors.ts';
import { poll } from '../../../lib/poll.ts';
import { writeJson } from '../../host/json-file.ts';
import { reloadSupervisor } from '../../supervisor-control.ts';
import { type ClusterHome, readRecord } from '../cluster-home.ts';
import { withClusterLock } from '../machine-lock.ts';
import { listenOn } from './listeners.ts';
import { holderOf, type PortState, portProblem, readPortStates } from './port-states.ts';

/** Long enough for the forwarding process to start on a busy machine. */
const openTimeoutMs = 60_000;
/** How long a port may stay in use, because the process may not yet have seen that its previous Service is gone. */
const problemTimeoutMs = 3000;

/** Returns why the port cannot be opened, if so. A port that `isOwn` accepts is about to be released or kept. */
export async function checkHostPort(
  wanted: HostPort,
  { states, isOwn }: { states: readonly PortState[]; isOwn: (state: PortState) => boolean },
): Promise<string | undefined> {
  const holder = holderOf(wanted, states);
  if (holder && (holder.automatic || isOwn(holder))) return undefined;
  try {
    for (const listener of await listenOn(wanted)) listener.close();
    return undefined;
  } catch (error) {
    // A port that needs root gets a substitute.
    return hasCode(error, 'EACCES') ? undefined : portProblem(wanted, error, holder);
  }
}

/** Starts the forwarding process in a cluster of an earlier version, which ran it only on demand. */
export async function enableHostPorts(home: ClusterHome, clock: Clock): Promise<void> {
  if (!(await readRecord(home))?.hostPorts)
    await withClusterLock(home, clock, async () => {
      const record = await readRecord(home);
      if (record) await writeJson(home.recordFile, { ...record, hostPorts: true });
    });
  await reloadSupervisor(home);
}

/** Waits until the ports are open or have failed, and returns their states in the same order. */
export async function awaitHostPorts(
  home: ClusterHome,
  ports: readonly PortState[],
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<PortState[]> {
  const keyOf = ({ namespace, service, wanted }: PortState): string =>
    `${namespace}/${service} ${formatHostPort(wanted)}`;
  const problem = `the cluster does not forward ports; if an older Gantry started it, run 'gantry down --keep-data' and 'gantry up'`;
  let reportedMs: number | undefined;
  const check = async (isLast: boolean): Promise<PortState[] | false> => {
    const named = (await readPortStates(home)).filter(({ automatic }) => !automatic);
    const known = new Map(named.map((state) => [keyOf(state), state]));
    const states = ports.map((port) => known.get(keyOf(port)) ?? { ...port, problem });
    if (ports.every((port) => known.has(keyOf(port)))) reportedMs ??= clock.monotonicMs();
    const hasFailed = reportedMs !== undefined && clock.monotonicMs() - reportedMs >= problemTimeoutMs;
    return (isLast || hasFailed || states.every(({ port }) => port !== undefined)) && states;
  };
  return (await poll(check, { clock, intervalMs: 50, timeoutMs: openTimeoutMs, signal }))!;
}
