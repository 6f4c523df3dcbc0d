/**
 * Starts an external program so that a timeout or an abort ends everything that the program has started. Node.js and
 * execa signal only the program itself, and then wait for as long as one of its children holds its output open.
 *
 * Invariant: only a timeout or an abort kills. A daemon survives even those if it has left the process group, or if
 * the program had already succeeded.
 */
import type { ChildProcess } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { systemClock, type Timer } from './clock.ts';
import { tryOrUndefined } from './errors.ts';
import { mainThreadStatSync } from './proc-stat.ts';

export interface ProgramLimits {
  /** Zero or unset means no timeout. */
  timeoutMs?: number | undefined;
  signal?: AbortSignal | undefined;
  /** The time between SIGTERM and SIGKILL. Defaults to 5 s. With 0, the processes get only SIGKILL. */
  graceMs?: number;
  /**
   * Set if the program may ask for a password on the terminal, which a new process group would lose. The program then
   * stays in the group of this process, and its descendants in that group are signalled one by one.
   */
  mayPrompt?: boolean;
}

export interface LimitedProgram<Child> {
  child: Child;
  /** Returns what ended the program before it had succeeded, if anything did. */
  stoppedBy(): 'timeout' | 'abort' | undefined;
}

/** The result of `spawn` or of `execa`. */
type Child = ChildProcess | { nodeChildProcess: ChildProcess };

const processOf = (child: Child): ChildProcess =>
  'nodeChildProcess' in child ? child.nodeChildProcess : child;

/** Sends a signal to processes, and returns whether there were any. Signal 0 only checks that. */
type Signaller = (name: NodeJS.Signals | 0) => boolean;

/** `start` must pass its argument on to `execa` or `spawn`, as options. */
export function startInGroup<Started extends Child>(
  { timeoutMs = 0, signal, graceMs = 5000, mayPrompt = false }: ProgramLimits,
  start: (group: { detached: boolean }) => Started,
): LimitedProgram<Started> {
  // Windows has no process groups, and would open a console window.
  const detached = !mayPrompt && process.platform !== 'win32';
  if (detached) forwardTerminalSignals();
  const started = start({ detached });
  const child = processOf(started);
  const { pid } = child;
  let reason: 'timeout' | 'abort' | undefined;
  const program = { child: started, stoppedBy: () => reason };
  if (pid === undefined) return program;
  let stopping: { send: Signaller; timer: Timer } | undefined;
  const closeOutput = (): void => {
    child.stdout?.destroy();
    child.stderr?.destroy();
  };
  const stop = (why: 'timeout' | 'abort'): void => {
    if (child.exitCode === 0) closeOutput();
    if (child.exitCode === 0 || reason !== undefined) return;
    reason = why;
    const send: Signaller = detached ? (name) => signalGroup(pid, name) : treeSignaller(pid);
    const kill = (): void => {
      send('SIGKILL');
      // A process that has left the group may still hold the pipes.
      closeOutput();
    };
    if (graceMs === 0) {
      kill();
      return;
    }
    send('SIGTERM');
    // A stopped process handles SIGTERM only when it continues.
    send('SIGCONT');
    stopping = { send, timer: systemClock.after(graceMs, kill) };
  };
  const timer = timeoutMs > 0 ? systemClock.after(timeoutMs, () => stop('timeout')) : undefined;
  const onAbort = (): void => stop('abort');
  if (detached) runningGroups.add(pid);
  child.once('close', () => {
    runningGroups.delete(pid);
    timer?.cancel();
    signal?.removeEventListener('abort', onAbort);
    if (stopping && !stopping.send(0)) stopping.timer.cancel();
  });
  if (signal?.aborted) onAbort();
  else signal?.addEventListener('abort', onAbort, { once: true });
  return program;
}

/** Signals the process group that `leader` has started, and returns whether the group still has a process. */
export function signalGroup(leader: number, name: NodeJS.Signals | 0): boolean {
  return signalPid(-leader, name);
}

function signalPid(pid: number, name: NodeJS.Signals | 0): boolean {
  return tryOrUndefined(() => process.kill(pid, name)) === true;
}

/** Remembers the descendants that it has seen, because their parents may exit. Without /proc, it finds only `root`. */
function treeSignaller(root: number): Signaller {
  const rootStat = mainThreadStatSync(root);
  if (!rootStat) return (name) => signalPid(root, name);
  const known = new Map([[root, rootStat.startTicks]]);
  return (name) => {
    const members = readdirSync('/proc').flatMap((entry) => {
      const stat = /^\d+$/.test(entry) ? mainThreadStatSync(Number(entry)) : undefined;
      return stat?.group === rootStat.group ? [{ ...stat, pid: Number(entry) }] : [];
    });
    const children = Map.groupBy(members, ({ parent }) => parent);
    const tree = new Set(members.filter(({ pid, startTicks }) => known.get(pid) === startTicks));
    for (const { pid, startTicks } of tree) {
      known.set(pid, startTicks);
      for (const each of children.get(pid) ?? []) tree.add(each);
    }
    return [...tree].filter(({ pid }) => signalPid(pid, name)).length > 0;
  };
}

/** The leaders of the groups whose programs are running. */
const runningGroups = new Set<number>();

/** A terminal sends Ctrl-C and its other signals only to the group of this process. */
function forwardTerminalSignals(): void {
  for (const name of ['SIGINT', 'SIGHUP', 'SIGQUIT'] as const)
    if (!process.listeners(name).includes(forward)) process.prependListener(name, forward);
}

function forward(name: NodeJS.Signals): void {
  // Leave first, because execa's listener, like this one, ends the process only if it is the last.
  process.off(name, forward);
  const isHandled = process.listenerCount(name) > 0;
  // A process that handles SIGHUP may merely reload its configuration.
  if (name === 'SIGINT' || !isHandled) for (const leader of runningGroups) signalGroup(leader, name);
  if (!isHandled) process.kill(process.pid, name);
}
