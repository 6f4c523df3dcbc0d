/**
 * Runs a program in its own session, beside a watchdog process that stops the whole session.
 *
 * Invariant: the program outlives its deadline by at most the grace period, even if this process is killed or
 * suspended. It does not start before the watchdog knows the deadline.
 */
import { constants } from 'node:os';
import type { Writable } from 'node:stream';
import { execa } from 'execa';
import { ignore } from '../../lib/logger.ts';

/**
 * The watchdog's arguments are the session ID and the grace period. Each input line resets the seconds until SIGKILL;
 * EOF sends SIGTERM. It searches /proc if possible, because children such as `timeout` leave the process group.
 */
const watchdogScript = `
session=$1 grace=$2 timer=
trap '' HUP INT TERM
members() { grep -lsE "[)] [^Z] [0-9]+ [0-9]+ $session [^)]*$" /proc/[0-9]*/stat | cut -d/ -f3; }
targets() { if [ -e /proc/self/stat ]; then members; elif kill -s 0 -- "-$session"; then echo "-$session"; fi; }
kill_after() { sleep "$1"; kill -s KILL -- "-$session" $(targets); kill -s KILL -- $(targets) 0; }
while read -r seconds; do
  kill_after "$seconds" &
  [ -z "$timer" ] || kill -s KILL "$timer"
  timer=$!
done
kill_after "$grace" &
kill -s TERM -- $(targets)
while [ -n "$(targets)" ]; do sleep 0.1; done
kill -s KILL 0
`;

const startScript = 'read -r _ <&3 && exec "$@" 3<&-';

export interface ProgramRequest {
  command: readonly string[];
  env: Readonly<Record<string, string | undefined>>;
  remainingMs: () => number;
  graceMs: number;
}

export interface GuardedProgram {
  /** Resolves when the program and its children have stopped, with the exit code that a shell would report. */
  exitCode: Promise<number>;
  extendDeadline(remainingMs: number): void;
  signal(name: NodeJS.Signals): void;
  stop(): void;
}

export function startGuarded({ command, env, remainingMs, graceMs }: ProgramRequest): GuardedProgram {
  const options = { detached: true, reject: false, buffer: false } as const;
  const program = execa('/bin/sh', ['-c', startScript, 'gantry', ...command], {
    ...options,
    env,
    stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
  });
  const { pid } = program;
  if (pid === undefined) throw new Error('cannot start /bin/sh');
  const watchdog = execa(
    '/bin/sh',
    ['-c', watchdogScript, 'gantry-lock-watchdog', String(pid), seconds(graceMs)],
    {
      ...options,
      env: { PATH: `${env['PATH'] ?? '/bin'}:/usr/bin:/bin`, LC_ALL: 'C' },
      stdio: ['pipe', 'ignore', 'ignore'],
    },
  );
  const input = watchdog.stdin.on('error', ignore);
  const stop = (): void => void input.end();
  const extendDeadline = (ms: number): void => {
    if (input.writable) input.write(`${seconds(ms + graceMs)}\n`);
  };
  const gate = (program.stdio[3] as unknown as Writable).on('error', ignore);
  extendDeadline(remainingMs());
  gate.end(watchdog.pid !== undefined && remainingMs() > 0 ? '\n' : '');
  // The program must not continue if the watchdog is killed.
  const ended = Promise.all([program.finally(stop), watchdog.finally(() => signalGroup(pid, 'SIGKILL'))]);
  return {
    exitCode: ended.then(([{ exitCode = 1, signal }]) =>
      signal ? 128 + constants.signals[signal] : exitCode,
    ),
    extendDeadline,
    signal: (name) => signalGroup(pid, name),
    stop,
  };
}

const seconds = (ms: number): string => (ms / 1000).toFixed(3);

function signalGroup(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(-pid, name);
  } catch {
    // The group has no processes left.
  }
}
