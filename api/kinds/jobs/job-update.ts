/** Schemas and validation for a job's task template and its rolling update strategy (`spec.update`). */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import {
  closedObject,
  count,
  describedObject,
  flag,
  intOrPercent,
  list,
  oneOf,
  optional,
  templateMetadata,
  text,
  withDefault,
} from '../shapes.ts';
import { templateSpecShape } from '../tasks/task-spec.ts';
import { releaseCauses, releaseShape } from './staged-release.ts';

export const templateShape = describedObject("The template from which the job's tasks are created.", {
  metadata: templateMetadata('task'),
  spec: templateSpecShape,
});

const keepShape = describedObject(
  'Partitions an update, similar to the partition of a StatefulSet. Tasks with an index lower than keep.below use keep.template, so changes to spec.template do not affect them.',
  {
    below: count(
      'The task index at which the job is partitioned. Tasks with a lower index are created from spec.update.keep.template, typically the previous version. All other tasks are created from spec.template.',
    ),
    template: templateShape,
    onDelete: optional(
      flag(
        'If true, a running task with a lower index is not replaced, whatever its template. It gets keep.template only when it is deleted or replaced for another reason.',
      ),
    ),
  },
);

const replicaSetShape = closedObject({
  name: text('The name of the ReplicaSet.'),
  uid: text('The UID of the ReplicaSet.'),
  replicas: count('The number of tasks to run for the ReplicaSet.', { maximum: 100_000 }),
  template: optional(templateShape),
});

export type JobReplicaSet = Static<typeof replicaSetShape>;

export const updateShape = describedObject(
  'The rolling update strategy: how tasks are replaced when the template changes.',
  {
    maxUnavailable: withDefault(
      intOrPercent(
        'The maximum number or percentage (rounded down) of tasks that may be unavailable during an update.',
      ),
      1,
    ),
    maxSurge: withDefault(
      intOrPercent(
        'The maximum number or percentage (rounded up) of extra tasks that may run during an update.',
      ),
      0,
    ),
    canary: optional(
      count(
        'The number of tasks to update first, as canaries. The other tasks wait until the rollout is promoted with `gantry rollout promote`. In a Service job, prefer a release with one step that has `pause: manual`.',
      ),
    ),
    canaryTraffic: optional(
      text(
        'The percentage of traffic, such as 5%, that all canary tasks together receive until the rollout is promoted. If unset, a canary receives as much traffic as any other task.',
        {
          pattern: '^(100|[0-9]{1,2})%$',
          expected: 'a whole percentage from 0% to 100% without a space, such as 5%',
        },
      ),
    ),
    release: optional(releaseShape),
    resize: optional(
      oneOf(
        ['InPlace', 'Replace'],
        'How tasks are updated if only their resources change. InPlace, the default, resizes running tasks where possible and replaces the others. Replace always replaces them.',
      ),
    ),
    minReadySeconds: withDefault(
      count('The number of seconds for which a new task must be ready before it counts as available.'),
      0,
    ),
    progressDeadlineSeconds: optional(
      count(
        'The number of seconds that a rollout may go without progress before it is reported as stuck. Defaults to 600.',
        {
          minimum: 1,
        },
      ),
    ),
    autoRevert: optional(
      flag(
        'If true, a rollout that exceeds its progress deadline is automatically rolled back to the last working template. In a Service job, prefer a release, which also rolls back when a gate fails.',
      ),
    ),
    onDelete: optional(
      flag(
        'If true, a template change does not replace running tasks. A task gets the new template only when it is deleted or replaced for another reason.',
      ),
    ),
    follow: optional(
      oneOf(
        ['settings'],
        'The only allowed value is "settings", which starts a rolling update whenever a ConfigMap or Secret that the template references changes. If unset, such changes do not start an update.',
      ),
    ),
    paused: optional(
      flag(
        'If true, a rolling update stops replacing tasks, and its progress deadline does not apply. New tasks still get the current template.',
      ),
    ),
    keep: optional(keepShape),
    replicaSets: optional(
      list(
        replicaSetShape,
        'The ReplicaSets whose pods this job runs, and the number of tasks for each. An entry without a template uses spec.template. The ReplicaSet controller sets this field.',
        { maxItems: 1000 },
      ),
    ),
  },
);

interface WithTemplates {
  template: Static<typeof templateShape>;
  update: Static<typeof updateShape>;
}

/** Returns each task template of a job together with its field path. */
export function templatesOf({ template, update: { keep, replicaSets = [] } }: WithTemplates) {
  return [
    { template, path: 'spec.template' },
    ...(keep ? [{ template: keep.template, path: 'spec.update.keep.template' }] : []),
    ...replicaSets.flatMap(({ template }, at) =>
      template ? [{ template, path: `spec.update.replicaSets[${at}].template` }] : [],
    ),
  ];
}

interface Updated {
  type: string;
  update: Static<typeof updateShape>;
  runPolicy: string;
  identity?: object;
  scale?: object;
}

export function updateCauses(spec: Updated): Cause[] {
  const { type, update, runPolicy } = spec;
  const causes = [...replicaSetCauses(spec), ...stagingCauses(spec)];
  if (isZero(update.maxUnavailable) && isZero(update.maxSurge)) {
    causes.push({
      field: 'spec.update',
      message: 'maxUnavailable and maxSurge must not both be 0, because an update could never make progress',
    });
  }
  if (update.canaryTraffic !== undefined && !update.canary)
    causes.push({
      field: 'spec.update.canaryTraffic',
      message:
        'requires spec.update.canary, the number of canary tasks that receive this percentage of the traffic',
    });
  if (update.follow && type === 'Batch')
    causes.push({
      field: 'spec.update.follow',
      message:
        'may be set only in Service and PerNode jobs, because a Batch job is not updated while it runs',
    });
  if (runPolicy === 'AtMostOnce' && !isZero(update.maxSurge)) {
    causes.push({
      field: 'spec.update.maxSurge',
      message:
        'must be 0 when runPolicy is AtMostOnce, which never allows two running tasks with the same index',
    });
  }
  return causes;
}

function stagingCauses({ type, update: { release, canary, keep, onDelete } }: Updated): Cause[] {
  if (!release) return [];
  const field = 'spec.update.release';
  if (type === 'Service' && !canary && !keep && !onDelete) return releaseCauses(release, field);
  return [
    {
      field,
      message: 'may be set only in a Service job without update.canary, update.keep and update.onDelete',
    },
  ];
}

function replicaSetCauses({ type, update, runPolicy, identity, scale }: Updated): Cause[] {
  const { replicaSets, canary, keep, autoRevert } = update;
  if (!replicaSets) return [];
  const field = 'spec.update.replicaSets';
  if (type !== 'Service' || runPolicy === 'AtMostOnce' || identity || scale || canary || keep || autoRevert) {
    const message =
      'may be set only in a Service job without identity, scale, runPolicy AtMostOnce, update.canary, update.keep and update.autoRevert';
    return [{ field, message }];
  }
  if (replicaSets.reduce((sum, { replicas }) => sum + replicas, 0) > 200_000)
    return [{ field, message: 'must not have more than 200000 replicas in total' }];
  const isUnique = new Set(replicaSets.map(({ name }) => name)).size === replicaSets.length;
  return isUnique ? [] : [{ field, message: 'must not list a ReplicaSet twice' }];
}

function isZero(value: number | string): boolean {
  return value === 0 || value === '0%';
}
