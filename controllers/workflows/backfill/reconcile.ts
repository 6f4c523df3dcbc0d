/**
 * The backfill controller. It creates workflows in the same transaction that records their times in the
 * Backfill and in the CronWorkflow. If the schedule or another backfill recorded a time first, the transaction
 * conflicts, so no time runs twice.
 */

import { isDeepStrictEqual } from 'node:util';
import { backfillLabel, cronWorkflowLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { Backfill, CronWorkflow, type Resource, Workflow } from '../../../api/kinds/resources.ts';
import { cronWorkflowDraft } from '../../../api/kinds/workflows/cron-workflow-draft.ts';
import { hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { Draft, Write } from '../../../client/client.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { statusWrite } from '../../toolkit/writes.ts';
import { longestWaitMs, whenRunFinishes } from '../../workloads/cron-job/act.ts';
import { type BackfillDecision, type BackfillRun, blocked, decideBackfill, type Obstacle } from './decide.ts';

export const backfillController: ControllerDefinition = controller(Backfill)
  .watches(CronWorkflow, ({ metadata }, caches) => backfillsOf(metadata.namespace, metadata.name, caches))
  .watches(
    Workflow,
    ({ metadata }, caches) => backfillsOf(metadata.namespace, metadata.labels?.[cronWorkflowLabel], caches),
    whenRunFinishes,
  )
  .options({ name: 'backfill' })
  .reconcile(reconcileBackfill);

function backfillsOf(
  namespace: string | undefined,
  cronName: string | undefined,
  { cache }: Caches,
): string[] {
  return cache(Backfill)
    .list(namespace)
    .filter((backfill) => backfill.spec.cronWorkflowName === cronName && !isFinished(backfill))
    .map(keyOf);
}

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'>;

async function reconcileBackfill(backfill: Backfill, context: Context): Promise<Result | undefined> {
  const { cache, client, clock } = context;
  const { metadata, spec } = backfill;
  if (metadata.deletionTimestamp !== undefined || isFinished(backfill)) return undefined;
  const cron = cache(CronWorkflow).get(`${metadata.namespace}/${spec.cronWorkflowName}`);
  if (!cron || cron.metadata.deletionTimestamp !== undefined) {
    const message = `CronWorkflow "${spec.cronWorkflowName}" not found`;
    return reportBlocked(backfill, { reason: 'CronWorkflowNotFound', message }, context);
  }
  const runs = await runsOf(backfill, cron, context);
  const nowMs = clock.now();
  const decision = decideBackfill(backfill, { cron, runs, nowMs });
  const { start, status, obstacle, dueMs } = decision;
  if (start.length > 0) await startRuns(backfill, { cron, decision }, context);
  else if (obstacle) await reportBlocked(backfill, { ...obstacle, status }, context);
  else if (!isDeepStrictEqual(status, backfill.status))
    await ignoringChanges(() => client.updateStatus(Backfill, { ...backfill, status }));
  return dueMs === undefined ? undefined : { requeueAfterMs: Math.min(dueMs - nowMs, longestWaitMs) };
}

/**
 * Returns the CronWorkflow's workflows. Reads active workflows that the cache lacks from the API server, so that a
 * just created workflow does not count as deleted.
 */
async function runsOf(
  backfill: Backfill,
  cron: CronWorkflow,
  { cache, client }: Context,
): Promise<Workflow[]> {
  const runs = [...cache(Workflow).ownedBy(cron)];
  const cached = new Set(runs.map(({ metadata }) => metadata.name));
  const { namespace } = backfill.metadata;
  for (const { name } of backfill.status.active ?? []) {
    const run = cached.has(name)
      ? undefined
      : await client.get(Workflow, { namespace, name }).catch(undefinedIfNotFound);
    if (run) runs.push(run);
  }
  return runs;
}

async function startRuns(
  backfill: Backfill,
  { cron, decision: { start, status, record } }: { cron: CronWorkflow; decision: BackfillDecision },
  context: Context,
): Promise<void> {
  const { client, events } = context;
  try {
    await client.transact([
      statusWrite(CronWorkflow, cron, { ...cron.status, ...record }),
      statusWrite(Backfill, backfill, status),
      ...start.map((run) => runWrite(backfill, cron, run)),
    ]);
  } catch (error) {
    if (!hasReason(error, 'Conflict'))
      await reportBlocked(backfill, { reason: 'FailedCreate', message: messageOf(error) }, context);
    throw error;
  }
  for (const { name, scheduledTime } of start) {
    const message = `started workflow ${name} for ${scheduledTime}`;
    events.record(backfill, { type: 'Normal', reason: 'SuccessfulCreate', message });
  }
}

function runWrite(backfill: Backfill, cron: CronWorkflow, { name, scheduledTime }: BackfillRun): Write {
  const { metadata, spec } = cronWorkflowDraft(cron, Date.parse(scheduledTime));
  const labels = { ...metadata.labels, [backfillLabel]: backfill.metadata.name };
  const draft = { metadata: { ...metadata, name, labels }, spec } as Draft<KubeObject>;
  return { verb: 'create', resource: Workflow as Resource<KubeObject>, draft };
}

async function reportBlocked(
  backfill: Backfill,
  { status: progress = backfill.status, ...why }: Obstacle & { status?: Backfill['status'] },
  { client, clock, events }: Context,
): Promise<undefined> {
  const status = blocked({ ...progress, conditions: backfill.status.conditions ?? [] }, why, clock.now());
  if (isDeepStrictEqual(status, backfill.status)) return;
  events.record(backfill, { type: 'Warning', ...why });
  await ignoringChanges(() => client.updateStatus(Backfill, { ...backfill, status }));
}
