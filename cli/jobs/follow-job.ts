/** Follows a job until what it wants is there or it ends, and tells each step: `rollout status`, `apply --wait`. */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { sleep } from '../../lib/clock.ts';
import { printable } from '../../lib/terminal/output.ts';
import { holdUps, type Progress, progressOf } from '../../operations/watch/job-progress.ts';
import type { CommandContext } from '../command.ts';

const lookMs = 500;
/** After so long without a step, people want to know why. */
const quietMs = 5000;
const reasonsShown = 3;

export interface Followed {
  key: ObjectKey;
  /** The generation its update began with, if that is known. */
  generation?: number;
  timeoutMs: number;
}

const silence: Progress = { state: 'underway', text: 'the API server does not answer' };

/** Throws ApiError NotFound, Conflict when the job gets no further, Timeout after `timeoutMs`. */
export function followJob(
  context: FollowContext,
  client: Client,
  { key, generation, timeoutMs }: Followed,
): Promise<void> {
  return follow(context, client, {
    name: `job/${key.name}`,
    progress: async () =>
      progressOf(await client.get(Job, key), { since: generation, nowMs: context.clock.now() }),
    tasks: { namespace: key.namespace, labelSelector: `${jobNameLabel}=${key.name}` },
    timeoutMs,
  });
}

type FollowContext = Pick<CommandContext, 'io' | 'clock' | 'signal'>;

/** Whatever has tasks and gets on, or not. */
export interface Following {
  /** What people call it: `job/web`. */
  name: string;
  progress(): Promise<Progress>;
  /** Which tasks may hold it up. */
  tasks: { namespace: string | undefined; labelSelector: string };
  timeoutMs: number;
}

/** As `followJob`. */
export async function follow(
  { io, clock, signal }: FollowContext,
  client: Client,
  { name, progress, tasks, timeoutMs }: Following,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let [told, toldReasons, quietSinceMs] = ['', '', 0];
  for (;;) {
    const { state, text } = await orWhileAway(progress(), silence);
    const line = `${name}: ${text}`;
    const nowMs = clock.monotonicMs();
    if (state === 'stuck') throw new ApiError('Conflict', `${line}${await reasonsOf(tasks, client)}`);
    if (text !== told) {
      io.out(printable(`${line}\n`, io));
      [told, quietSinceMs] = [text, nowMs];
    }
    if (state === 'done') return;
    if (nowMs >= deadlineMs || signal.aborted) {
      const when = signal.aborted ? 'when interrupted' : `after ${Math.round(timeoutMs / 1000)} s`;
      throw new ApiError('Timeout', `${line} ${when}${await reasonsOf(tasks, client)}`);
    }
    if (nowMs - quietSinceMs >= quietMs) {
      const reasons = await reasonsOf(tasks, client);
      if (reasons !== toldReasons) io.out(printable(`${line}${reasons}\n`, io));
      [toldReasons, quietSinceMs] = [reasons, nowMs];
    }
    await sleep(clock, Math.min(lookMs, deadlineMs - nowMs), signal);
  }
}

/** What holds up its tasks, each on a line of its own after the one before. */
async function reasonsOf({ namespace, labelSelector }: Following['tasks'], client: Client): Promise<string> {
  const scope = namespace === undefined ? {} : { namespace };
  const listed = client.list(Task, { ...scope, labelSelector });
  const tasks = await orWhileAway(
    listed.then(({ items }) => items),
    [],
  );
  const reasons = holdUps(tasks).slice(0, reasonsShown);
  return reasons.map((reason) => `\n  ${reason}`).join('');
}

/** The answer, or another one while the API server restarts. */
async function orWhileAway<T>(answer: Promise<T>, other: T): Promise<T> {
  return answer.catch((error: unknown) => {
    if (hasReason(error, 'ServiceUnavailable', 'Timeout')) return other;
    throw error;
  });
}
