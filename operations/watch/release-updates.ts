/** Follows the workloads of one apply together, and fails as soon as one of them does. */
import { merge, type Observable } from 'rxjs';
import { BatchJob, type Resource } from '../../api/kinds/resources.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { valueAt } from '../../api/meta/field-path.ts';
import { formatLabelSelector } from '../../api/meta/label-selector.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { hasRollout, isJob } from '../jobs/rollout.ts';
import type { Fetched } from '../objects/object-source.ts';
import { shownName } from '../objects/resource-names.ts';
import { withoutProgramText } from '../why/redaction.ts';
import type { Progress } from './job-progress.ts';
import { jobRollout, type Rollout, type RolloutUpdate, rolloutUpdates } from './rollout-updates.ts';
import type { WatchContext } from './streams.ts';
import { type Workload, workloadProgress } from './workload-progress.ts';

/** Fails with the errors of `rolloutUpdates`. */
export function releaseUpdates(
  context: WatchContext,
  objects: readonly Fetched[],
  timeoutMs: number,
): Observable<RolloutUpdate> {
  const rollouts = objects
    .filter(({ object }) => !isOnHold(object))
    .flatMap((one) => rolloutOf(context, one, { applied: objects, timeoutMs }) ?? []);
  return merge(...rollouts.map((rollout) => rolloutUpdates(context, rollout)));
}

/** Such a workload waits for a user before it rolls out, which is not a failure. */
function isOnHold(object: AnyObject): boolean {
  return (
    ['spec.suspend', 'spec.paused', 'spec.update.onDelete'].some((path) => valueAt(object, path) === true) ||
    valueAt(object, 'spec.updateStrategy.type') === 'OnDelete'
  );
}

interface Release {
  applied: readonly Fetched[];
  timeoutMs: number;
}

function rolloutOf(
  context: WatchContext,
  { resource, object }: Fetched,
  release: Release,
): Rollout | undefined {
  const { client } = context;
  const { metadata: key } = object;
  if (isJob({ resource, key }))
    // A watch for each job could use up the client's connections.
    return {
      ...jobRollout(context, { key, generation: key.generation, ...release }),
      completions: undefined,
    };
  const isBatch = resource.kind === BatchJob.kind && resource.group === BatchJob.group;
  if (!isBatch && !hasRollout({ resource, key })) return undefined;
  return {
    name: shownName(resource, key.name),
    progress: async () =>
      isBatch
        ? batchProgress(await client.get(BatchJob, key))
        : workloadProgress(await client.get(resource as Resource<Workload>, key), key.generation),
    tasks: { namespace: key.namespace, labelSelector: formatLabelSelector(object.spec?.['selector'] ?? {}) },
    timeoutMs: release.timeoutMs,
  };
}

function batchProgress({ status: { conditions, succeeded = 0 } }: BatchJob): Progress {
  const failed = conditionOf(conditions, 'Failed');
  if (failed?.status === 'True')
    return { state: 'stuck', text: `failed: ${withoutProgramText(failed.message ?? '')}` };
  return {
    state: isConditionTrue(conditions, 'Complete') ? 'done' : 'underway',
    text: `${succeeded} pods completed`,
  };
}
