/**
 * Backfill runs a CronWorkflow for the scheduled times in a range, oldest first. It is an object, not a loop in
 * the client, so that it continues after the client has exited.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { ageColumn, type Column, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  flag,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { authorCauses, authorShape } from './author.ts';

const backfillSpecShape = describedObject('The CronWorkflow and the range of scheduled times to run.', {
  cronWorkflowName: text('The name of the CronWorkflow to run, in the same namespace. Immutable.'),
  from: time('The start of the range of scheduled times, inclusive. Immutable.'),
  to: time(
    'The end of the range of scheduled times, inclusive. A time in the future does not run before it is due. Immutable.',
  ),
  parallelism: withDefault(
    count('The maximum number of workflows that this backfill runs at once.', { minimum: 1, maximum: 500 }),
    1,
  ),
  rerun: optional(
    flag('If true, times that have already had a run are run again. By default they are skipped. Immutable.'),
  ),
});

const backfillStatusShape = describedObject(
  'The most recently observed state of the backfill. Set by the backfill controller.',
  {
    phase: optional(
      oneOf(['Running', 'Complete', 'Failed'], 'A one-word summary of the state of the backfill.'),
    ),
    lastScheduleTime: optional(time('The latest scheduled time that the backfill has started or skipped.')),
    active: optional(
      list(
        closedObject({
          name: text('The name of the workflow.'),
          scheduledTime: time('The scheduled time for which the workflow runs.'),
        }),
        'The workflows of this backfill that have not finished.',
      ),
    ),
    succeeded: optional(count('The number of workflows that completed.')),
    failed: optional(count('The number of workflows that failed.')),
    deleted: optional(
      count('The number of workflows that were deleted before the backfill saw their result.'),
    ),
    skipped: optional(
      count('The number of scheduled times that were skipped because they already had a run.'),
    ),
    failedTimes: optional(
      list(
        time('A scheduled time.'),
        'The scheduled times of the first 100 workflows that failed or were deleted.',
      ),
    ),
    completionTime: optional(time('The time at which the backfill finished.')),
    author: optional(authorShape),
    conditions: optional(conditionsShape),
  },
);

const description = 'Runs a CronWorkflow for the scheduled times in a range.';

const backfillShape = objectShape(names.Backfill, description, {
  spec: backfillSpecShape,
  status: withDefault(backfillStatusShape, {}),
});

export type Backfill = Static<typeof backfillShape>;

function counter(
  name: string,
  description: string,
  value: (status: Backfill['status']) => number | undefined,
): Column<Backfill> {
  return integerColumn(name, description, ({ status }) => value(status) ?? 0);
}

export const backfillKind = defineKind<Backfill>({
  ...names.Backfill,
  schema: backfillShape,
  columns: [
    nameColumn,
    textColumn('From', 'The start of the range.', ({ spec }) => spec.from),
    textColumn('To', 'The end of the range.', ({ spec }) => spec.to),
    counter('Active', 'The number of running workflows.', ({ active }) => active?.length),
    counter('Succeeded', 'The number of workflows that completed.', ({ succeeded }) => succeeded),
    counter('Failed', 'The number of workflows that failed.', ({ failed }) => failed),
    counter('Skipped', 'The number of times that already had a run.', ({ skipped }) => skipped),
    textColumn('Status', 'The state of the backfill.', ({ status }) => status.phase ?? 'Pending'),
    ageColumn,
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    validate: backfillCauses,
    validateStatus: authorCauses,
  },
});

function backfillCauses({ spec }: Backfill, old?: Backfill): Cause[] {
  const causes: Cause[] = [];
  const nameError = dnsLabelError(spec.cronWorkflowName);
  if (nameError !== undefined) causes.push({ field: 'spec.cronWorkflowName', message: nameError });
  const [fromMs, toMs] = [Date.parse(spec.from), Date.parse(spec.to)];
  if (!(fromMs >= 0)) causes.push({ field: 'spec.from', message: 'must be a time in 1970 or later' });
  else if (!(toMs >= fromMs))
    causes.push({ field: 'spec.to', message: `must not be before spec.from (${spec.from})` });
  for (const field of ['cronWorkflowName', 'from', 'to', 'rerun'] as const)
    if (old && (old.spec[field] || false) !== (spec[field] || false))
      causes.push({
        field: `spec.${field}`,
        message: 'field is immutable; create a new backfill instead',
        reason: 'FieldValueForbidden',
      });
  return causes;
}
