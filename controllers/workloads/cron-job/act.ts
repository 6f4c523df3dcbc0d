/** Carries out a decision for a CronJob or CronWorkflow: starts a run, writes the status, deletes old runs. */

import { isDeepStrictEqual } from 'node:util';
import { runNameAt } from '../../../api/kinds/jobs/cron-schedule.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { runNoun } from '../../../api/kinds/names.ts';
import type { Resource } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { type KubeObject, timestamp } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import type { Predicate, ReconcileContext, Result } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isWritten } from '../../toolkit/ignoring-changes.ts';
import { statusWrite } from '../../toolkit/writes.ts';
import { deleteJob } from '../job/act.ts';
import type { CronDecision, ScheduledJob } from './decide.ts';

/** The maximum delay between reconciles, because the system clock may be adjusted during a long wait. */
export const longestWaitMs = 600_000;

type Scheduled = KubeObject & { status: { lastScheduleTime?: string } };

/** Describes a scheduled kind, such as CronJob, and the kind of the runs that it creates, such as Job. */
export interface CronKind<C extends Scheduled, J extends ScheduledJob> {
  schedules: Resource<C>;
  runs: Resource<J>;
  /** Builds the run to create for a scheduled time. The caller sets the name. */
  draftOf: (cron: C, scheduledMs: number) => Draft<J>;
}

interface ScheduleActions<C extends Scheduled, J extends ScheduledJob> {
  kind: CronKind<C, J>;
  decision: CronDecision<J>;
  /** The status to write. If the decision starts a run, it is written together with that run. */
  status: C['status'];
}

/** Filters out updates that only report progress. A schedule only needs to know when a run finishes. */
export const whenRunFinishes: Predicate<ScheduledJob> = (change) =>
  change.type !== 'updated' || isFinished(change.old) !== isFinished(change.object);

type Context = Pick<ReconcileContext, 'client' | 'clock' | 'events'>;

export async function actOnSchedule<C extends Scheduled, J extends ScheduledJob>(
  cron: C,
  { kind, decision, status }: ScheduleActions<C, J>,
  context: Context,
): Promise<Result | undefined> {
  const { client, clock, events } = context;
  const nowMs = clock.now();
  const { startMs, skipped, replaced, outdated, nextMs } = decision;
  if (skipped) {
    const { reason, message } = skipped;
    events.record(cron, { type: 'Warning', reason, message });
  }
  for (const run of replaced) await deleteJob(run, client, kind.runs);
  if (startMs !== undefined) await start({ ...cron, status }, startMs, { ...context, kind });
  else if (!isDeepStrictEqual(status, cron.status)) {
    const write = () => client.updateStatus(kind.schedules, { ...cron, status });
    if (!(await isWritten(write))) return undefined;
  }
  // Delete old runs only after the status is written, so that the last failure is recorded before its run is gone.
  for (const run of outdated) await deleteJob(run, client, kind.runs);
  return nextMs === undefined ? undefined : { requeueAfterMs: Math.min(nextMs - nowMs, longestWaitMs) };
}

/** Creates the run and updates lastScheduleTime in one transaction, so that no scheduled run starts twice. */
async function start<C extends Scheduled, J extends ScheduledJob>(
  cron: C,
  scheduledMs: number,
  { client, events, kind }: Context & { kind: CronKind<C, J> },
): Promise<void> {
  const name = runNameAt(cron, scheduledMs);
  const draft = kind.draftOf(cron, scheduledMs);
  const status = { ...cron.status, lastScheduleTime: timestamp(scheduledMs) };
  try {
    await client.transact([
      statusWrite(kind.schedules, cron, status),
      {
        verb: 'create',
        resource: kind.runs as Resource<KubeObject>,
        draft: { ...draft, metadata: { ...draft.metadata, name } } as Draft<KubeObject>,
      },
    ]);
    const message = `started ${runNoun(cron)} ${name}`;
    events.record(cron, { type: 'Normal', reason: 'SuccessfulCreate', message });
  } catch (error) {
    if (!hasReason(error, 'Conflict'))
      events.record(cron, { type: 'Warning', reason: 'FailedCreate', message: messageOf(error) });
    throw error;
  }
}
