/** Builds the job or workflow for one run of a schedule of any kind, without a name. Pure. */
import { cronJobDraft } from '../../api/kinds/jobs/cron-job-draft.ts';
import { traitsOf } from '../../api/kinds/names.ts';
import { cronWorkflowDraft } from '../../api/kinds/workflows/cron-workflow-draft.ts';
import { batchJobDraft } from '../../api/kinds/workloads/batch-job-draft.ts';
import type { KubeObject, ObjectMeta } from '../../api/meta/object-meta.ts';

interface RunDraft {
  metadata: Partial<ObjectMeta>;
  spec: object;
}

const drafts = { Job: cronJobDraft, BatchJob: batchJobDraft, Workflow: cronWorkflowDraft };

/** `forMs` is the scheduled time, or the time of a manual trigger. */
export function runDraft(cron: KubeObject, forMs: number): RunDraft {
  const { schedule } = traitsOf(cron);
  if (!schedule) throw new TypeError(`${cron.kind} is not a schedule`);
  return drafts[schedule.starts](cron as never, forMs);
}
