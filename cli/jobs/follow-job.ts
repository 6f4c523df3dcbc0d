/**
 * Prints the progress of a rollout for `rollout status` and `apply --wait`. The update stream is imported
 * lazily, so that `gantry apply` without `--wait` does not load RxJS.
 */
import type { Client } from '../../client/client.ts';
import { printable } from '../../lib/terminal/output.ts';
import type { JobRollout, Rollout } from '../../operations/watch/rollout-updates.ts';
import type { CommandContext } from '../command.ts';

type FollowContext = Pick<CommandContext, 'io' | 'clock' | 'signal'>;

/**
 * Prints a Job's rollout progress until it completes. Throws ApiError NotFound if the Job does not exist,
 * Conflict if it is stuck, or Timeout after `timeoutMs`.
 */
export async function followJob(context: FollowContext, client: Client, job: JobRollout): Promise<void> {
  const { jobRollout } = await import('../../operations/watch/rollout-updates.ts');
  return follow(context, client, jobRollout({ ...context, client }, job));
}

/** Prints the progress of a workload's rollout. This is like `followJob`, but for any kind of workload. */
export async function follow(
  { io, clock, signal }: FollowContext,
  client: Client,
  rollout: Rollout,
): Promise<void> {
  const { formatUpdate, rolloutUpdates } = await import('../../operations/watch/rollout-updates.ts');
  await rolloutUpdates({ client, clock, signal }, rollout).forEach((update) => {
    io.out(printable(`${formatUpdate(update)}\n`, io));
  });
}
