/** Schemas and validation for a job's task template and its rolling update strategy (`spec.update`). */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import {
  closedObject,
  count,
  flag,
  intOrPercent,
  oneOf,
  optional,
  templateMetadata,
  text,
  withDefault,
} from '../shapes.ts';
import { templateSpecShape } from '../tasks/task-spec.ts';

export const templateShape = closedObject(
  {
    metadata: templateMetadata('task'),
    spec: templateSpecShape,
  },
  { description: "The template from which the job's tasks are created." },
);

const keepShape = closedObject(
  {
    below: count(
      'The task index at which the job is partitioned. Tasks with a lower index are created from spec.update.keep.template, typically the previous version. All other tasks are created from spec.template.',
    ),
    template: templateShape,
  },
  {
    description:
      'Partitions an update, similar to the partition of a StatefulSet. Tasks with an index lower than keep.below use keep.template, so changes to spec.template do not affect them.',
  },
);

export const updateShape = closedObject(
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
        'The number of tasks to update first, as canaries. The other tasks wait until the rollout is promoted with `gantry rollout promote`.',
      ),
    ),
    canaryTraffic: optional(
      text(
        'The percentage of Ingress requests, such as 5%, that all canary tasks together receive until the rollout is promoted. If unset, a canary receives as much traffic as any other task.',
        { pattern: '^(100|[0-9]{1,2})%$' },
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
        'If true, a rollout that exceeds its progress deadline is automatically rolled back to the last working template.',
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
    keep: optional(keepShape),
  },
  { description: 'The rolling update strategy: how tasks are replaced when the template changes.' },
);

interface WithTemplates {
  template: Static<typeof templateShape>;
  update: Static<typeof updateShape>;
}

/** Returns each task template of a job together with its field path. */
export function templatesOf({ template, update: { keep } }: WithTemplates) {
  const own = { template, path: 'spec.template' };
  return keep ? [own, { template: keep.template, path: 'spec.update.keep.template' }] : [own];
}

interface Updated {
  type: string;
  update: Static<typeof updateShape>;
  runPolicy: string;
}

export function updateCauses({ type, update, runPolicy }: Updated): Cause[] {
  const causes: Cause[] = [];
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

function isZero(value: number | string): boolean {
  return value === 0 || value === '0%';
}
