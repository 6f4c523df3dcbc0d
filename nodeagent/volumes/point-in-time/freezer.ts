/**
 * Pauses tasks with the cgroup freezer.
 *
 * Invariant: a frozen task always thaws. A small shell process freezes the tasks, and thaws them when its input
 * closes or its time is up. The input also closes if the agent is killed.
 */
import { writeFile } from 'node:fs/promises';
import type { Clock } from '../../../lib/clock.ts';
import { poll } from '../../../lib/poll.ts';
import type { Freezer } from '../../cgroup/control-groups.ts';
import { toolOptions } from '../../command.ts';

/** Freezes the cgroups, and thaws them when its input closes. Fails if its timeout made the tasks resume early. */
const script = `
trap '' HUP INT TERM PIPE
seconds=$1 frozen=$2 thawed=$3; shift 3
for file; do echo "$frozen" >"$file"; done
timeout -s KILL "$seconds" cat; status=$?
for file; do echo "$thawed" >"$file"; done
exit $status`;

const pollMs = 5;

export class PauseTooLong extends Error {
  override name = 'PauseTooLong';
}

export interface Pause {
  freezers: readonly Freezer[];
  maxSeconds: number;
  clock: Clock;
}

/**
 * Runs `work` while all processes of the cgroups are frozen. Throws PauseTooLong, and aborts the work, if the time
 * is up first. Without any cgroups, there is no time limit.
 */
export async function whileFrozen(
  { freezers, maxSeconds, clock }: Pause,
  work: (thawed: AbortSignal) => Promise<void>,
): Promise<void> {
  const thawed = new AbortController();
  const [first] = freezers;
  if (!first) return work(thawed.signal);
  const { execa } = await import('execa');
  const args = [`${maxSeconds}`, first.frozen, first.thawed, ...freezers.map(({ file }) => file)];
  const holder = execa('sh', ['-c', script, 'gantry-freezer', ...args], { ...toolOptions, detached: true });
  const ended = holder.finally(() => thawed.abort());
  const failure = await (async () => {
    const areFrozen = (): boolean => thawed.signal.aborted || freezers.every((freezer) => freezer.isFrozen());
    await poll(areFrozen, { clock, intervalMs: pollMs });
    thawed.signal.throwIfAborted();
    await work(thawed.signal);
  })().catch((error: unknown) => ({ error }));
  holder.stdin.end();
  if ((await ended).exitCode !== 0) {
    await thaw(freezers);
    throw new PauseTooLong(
      `the tasks that write to the volume would be paused for over ${maxSeconds} s; stop them during the copy, or give the volume a hard size limit and 15% free space`,
    );
  }
  if (failure) throw failure.error;
}

/** Thaws cgroups whose freezing process may have been killed. A cgroup that no longer exists is skipped. */
export async function thaw(freezers: readonly Freezer[]): Promise<void> {
  for (const { file, thawed } of freezers) await writeFile(file, thawed, { flag: 'r+' }).catch(() => {});
}
