/** The CronWorkflow controller. It starts workflows on schedule and deletes old finished workflows. */

import { Backfill, CronWorkflow, Workflow } from '../../api/kinds/resources.ts';
import { cronWorkflowDraft } from '../../api/kinds/workflows/cron-workflow-draft.ts';
import { type ControllerDefinition, controller } from '../../client/controller.ts';
import { actOnSchedule, type CronKind, whenRunFinishes } from '../cron-job/act.ts';
import { decideCronWorkflow } from './decide.ts';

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
    const { cache, clock } = context;
    if (cron.metadata.deletionTimestamp !== undefined) return undefined;
    const runs = cache(Workflow).ownedBy(cron);
    const backfills = cache(Backfill).list(cron.metadata.namespace);
    const decided = decideCronWorkflow(cron, { runs, backfills, nowMs: clock.now() });
    return actOnSchedule(cron, { kind, ...decided }, context);
  });
