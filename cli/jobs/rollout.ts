/**
 * `gantry rollout`: watches, restarts, pauses, resumes, promotes and aborts the rollouts of jobs and Kubernetes
 * workloads.
 */

import { Deployment } from '../../api/kinds/resources.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import {
  abortRelease,
  hasRollout,
  isJob,
  promoteWorkload,
  promotionMessage,
  restartWorkload,
} from '../../operations/jobs/rollout.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';
import { printProgress } from './print-progress.ts';

export interface RolloutStatusOptions {
  timeout?: string;
}

export const rolloutStatus: CommandFunction<RolloutStatusOptions> = async (context, args, { timeout }) => {
  const deadlineMs = context.clock.monotonicMs() + parseTimeout(timeout);
  const session = await context.session();
  return eachReported(context, await rolloutTargets(args, session), (located) =>
    printProgress(context, session.client, {
      ...located,
      timeoutMs: Math.max(0, deadlineMs - context.clock.monotonicMs()),
    }),
  );
};

export const rolloutRestart: CommandFunction = async (context, args) => {
  const session = await context.session();
  const nowMs = context.clock.now();
  return eachReported(context, await rolloutTargets(args, session), async ({ resource, key }) => {
    await restartWorkload(session.client, { resource, key }, nowMs);
    context.io.out(`${shownName(resource, key.name)} restarted\n`);
  });
};

export const rolloutPause: CommandFunction = (context, args) => setPaused(context, args, true);
export const rolloutResume: CommandFunction = (context, args) => setPaused(context, args, false);

async function setPaused(context: CommandContext, args: string[], paused: boolean): Promise<number> {
  const session = await context.session();
  const located = await rolloutTargets(args, session);
  const other = located.find(({ resource }) => resource.kind !== Deployment.kind);
  if (other) {
    const hint = isJob(other)
      ? "; to make a job's update wait until you run 'gantry rollout promote', give spec.update.release a step with pause: manual (in a PerNode job, set spec.update.canary)"
      : '';
    throw new UsageError(`only Deployments can be paused, not ${other.resource.plural}${hint}`);
  }
  return eachReported(context, located, async ({ resource, key }) => {
    const body = { spec: { paused } };
    await session.client.patch(resource, key, { type: 'merge', body }, { fieldManager: 'gantry' });
    context.io.out(`${shownName(resource, key.name)} ${paused ? 'paused' : 'resumed'}\n`);
  });
}

export const rolloutPromote: CommandFunction<{ full?: boolean }> = async (context, args, { full }) => {
  const session = await context.session();
  return eachReported(context, await canaryTargets(args, session), async (located) => {
    const promotion = await promoteWorkload(session.client, located, full ? 'full' : 'step');
    context.io.out(`${promotionMessage(located, promotion)}\n`);
  });
};

export const rolloutAbort: CommandFunction = async (context, args) => {
  const session = await context.session();
  return eachReported(context, await canaryTargets(args, session), async (located) => {
    await abortRelease(session.client, located);
    context.io.out(`${shownName(located.resource, located.key.name)} is rolling back\n`);
  });
};

async function canaryTargets(args: readonly string[], session: Session): Promise<Located[]> {
  const objects = await namedObjects(args, session);
  const other = objects.find((located) => !isJob(located) && located.resource.kind !== Deployment.kind);
  if (other)
    throw new UsageError(
      `${other.resource.plural} do not support canaries; specify a job or a Deployment, such as job/web`,
    );
  return objects;
}

/**
 * Resolves the arguments to objects. Each object must be a Job, or a Kubernetes workload with rolling
 * updates, such as a Deployment. Throws UsageError for any other kind.
 */
export async function rolloutTargets(args: readonly string[], session: Session): Promise<Located[]> {
  const objects = await namedObjects(args, session);
  const other = objects.find((located) => !hasRollout(located));
  if (other)
    throw new UsageError(
      `${other.resource.plural} do not support rollouts; specify a job or workload, such as job/web or deploy/web`,
    );
  return objects;
}
