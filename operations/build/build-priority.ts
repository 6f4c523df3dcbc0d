/** Makes buildah yield to the machine's other processes, also where no cgroup does that. */
import { constants } from 'node:fs';
import { access, readdir, readFile, writeFile } from 'node:fs/promises';
import { silentLogger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { succeeds } from '../../lib/succeeds.ts';

/** About a tenth of the usual CPU weight. At nice 19 or with SCHED_IDLE, a build would hardly advance on a busy machine. */
const [niceness, cpuShares] = [10, 110];

/**
 * The words that start a program with the highest OOM score and a low CPU weight. Niceness belongs to each thread, so
 * it has to be set before the program starts.
 */
export const withLowPriority = [
  '/bin/sh',
  '-c',
  `echo 1000 2>/dev/null >/proc/self/oom_score_adj; exec nice -n ${niceness} "$@"`,
  'sh',
] as const;

/** Reports whether the program does not exist. buildah itself ends with 127 if the command of a RUN does not. */
export function isNotFound(exitCode: number | undefined, lastError: string): boolean {
  return exitCode === 127 && /^(sh: .*)?nice: /.test(lastError);
}

/** As root, each RUN gets its own cgroup, beyond which niceness has no effect. Returns the flags for its weight. */
export async function weightFlags(): Promise<string[]> {
  const [v1, v2] = ['/sys/fs/cgroup/cpu/cpu.shares', '/sys/fs/cgroup/cgroup.subtree_control'];
  const file = /\bcpu\b/.test(await textOf(v2)) ? v2 : v1;
  return (await succeeds(access(file, constants.W_OK))) ? [`--cpu-shares=${cpuShares}`] : [];
}

/**
 * Without cgroups, Linux weighs whole sessions against each other (autogroups), and each RUN starts one with the full
 * weight. Returns a running loop that lowers the weight of the new sessions below a process.
 */
export function lowerNewSessions(pid: number): Loop {
  const step = async (): Promise<void> => lowerSessionsBelow(`${pid}`, await textOf('/proc/self/autogroup'));
  return new Loop({ name: 'build-sessions', step, intervalMs: 500, logger: silentLogger }).start();
}

async function lowerSessionsBelow(pid: string, ownGroup: string): Promise<void> {
  const file = `/proc/${pid}/autogroup`;
  const group = await textOf(file);
  // The kernel allows ten changes per second, so a refused one is left to the next step.
  if (group !== ownGroup && group.endsWith(' nice 0\n')) await succeeds(writeFile(file, `${niceness}`));
  if (group === '') return;
  for (const thread of await readdir(`/proc/${pid}/task`).catch(() => []))
    for (const child of (await textOf(`/proc/${pid}/task/${thread}/children`)).match(/\d+/g) ?? [])
      await lowerSessionsBelow(child, ownGroup);
}

const textOf = (file: string): Promise<string> => readFile(file, 'utf8').catch(() => '');
