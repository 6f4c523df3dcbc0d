/** The CronWorkflow controller. It starts workflows on schedule and deletes old finished workflows. */

import { Backfill, CronWorkflow, Workflow } from '../../../api/kinds/resources.ts';
import { cronWorkflowDraft } from '../../../api/kinds/workflows/cron-workflow-draft.ts';
import { type ControllerDefinition, controller } from '../../../client/controller.ts';
import { actOnSchedule, type CronKind, whenRunFinishes } from '../../workloads/cron-job/act.ts';
import { decideCronWorkflow, missedBefore } from './decide.ts';

const kind: CronKind<CronWorkflow, Workflow> = {
  schedules: CronWorkflow,
  runs: Workflow,
  draftOf: cronWorkflowDraft,
};

export const cronWorkflowController: ControllerDefinition = controller(CronWorkflow)
  .owns(Workflow, whenRunFinishes)
  .watches(Backfill, ({ metadata, spec }) => [`${metadata.namespace}/${spec.cronWorkflowName}`])
  .options({ name: 'cron-workflow' })
  .reconcile(async (cron, context) => {
    const { cache, clock, events } = context;
    if (cron.metadata.deletionTimestamp !== undefined) return undefined;
    const runs = cache(Workflow).ownedBy(cron);
    const backfills = cache(Backfill).list(cron.metadata.namespace);
    const decided = decideCronWorkflow(cron, { runs, backfills, nowMs: clock.now() });
    const result = await actOnSchedule(cron, { kind, ...decided }, context);
    const { startMs } = decided.decision;
    const missed = startMs === undefined ? undefined : missedBefore(cron, startMs);
    if (missed) {
      const { name, namespace } = cron.metadata;
      const command = `gantry backfill cronworkflow/${name} -n ${namespace} --from ${missed.from} --to ${missed.to}`;
      const message = `several times were due, and only the latest was started; to run the others: ${command}`;
      events.record(cron, { type: 'Warning', reason: 'SkippedTimes', message });
    }
    return result;
  });
