/** Describes the progress of one run of a cron job or cron workflow, for `gantry trigger --wait`. */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { BatchJob, type Job, Workflow } from '../../api/kinds/resources.ts';
import { awaitsApproval, notableSteps, stepSummaries } from '../../api/kinds/workflows/step-summaries.ts';
import { isOver } from '../../api/kinds/workflows/workflow-state.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { formatLabelSelector } from '../../api/meta/label-selector.ts';
import type { Client } from '../../client/client.ts';
import type { Progress } from '../watch/job-progress.ts';
import type { Rollout } from '../watch/rollout-updates.ts';
import type { WatchContext } from '../watch/streams.ts';
import { withoutProgramText } from '../why/redaction.ts';

export type Run = Job | BatchJob | Workflow;

const maxExplainedSteps = 10;

const isBatchJob = (run: Run): run is BatchJob => run.apiVersion === BatchJob.apiVersion;

/** Returns the name that commands accept, such as `job/report-x7k2p`. */
export function runName(run: Run): string {
  return `${run.kind.toLowerCase()}${isBatchJob(run) ? '.batch' : ''}/${run.metadata.name}`;
}

export async function runRollout(context: WatchContext, run: Run, timeoutMs: number): Promise<Rollout> {
  const { client } = context;
  const key = run.metadata;
  if (run.kind === Workflow.kind) return workflowRollout(client, run, timeoutMs);
  if (isBatchJob(run))
    return {
      name: runName(run),
      progress: async () => batchJobProgress(await client.get(BatchJob, key)),
      tasks: { namespace: key.namespace, labelSelector: formatLabelSelector(run.spec.selector ?? {}) },
      timeoutMs,
    };
  // A trigger that does not wait must not load RxJS.
  const { jobRollout } = await import('../watch/rollout-updates.ts');
  return jobRollout(context, { key, timeoutMs });
}

function workflowRollout(client: Client, run: Run, timeoutMs: number): Rollout {
  const { namespace, name } = run.metadata;
  const tasks = { namespace, labelSelector: `${jobNameLabel}=${name}` };
  const progress = async (): Promise<Progress> => {
    const workflow = await client.get(Workflow, run.metadata);
    const steps = stepSummaries(workflow);
    // Tasks are labelled with their job but not with their workflow, so the selector follows the steps.
    const jobs = notableSteps(steps, maxExplainedSteps).flatMap(({ child }) => child ?? []);
    if (jobs.length > 0) tasks.labelSelector = `${jobNameLabel} in (${jobs.join(',')})`;
    const approvals = steps.filter(awaitsApproval).map((step) => `, step ${step.name} waits for approval`);
    return withOutcome(
      workflow,
      `${steps.filter(isOver).length} of ${steps.length} steps finished${approvals.join('')}`,
    );
  };
  return { name: runName(run), progress, tasks, timeoutMs };
}

function batchJobProgress(job: BatchJob): Progress {
  if (job.spec.suspend) return { state: 'stuck', text: 'is suspended' };
  return withOutcome(job, `${job.status.succeeded ?? 0} of ${job.spec.completions ?? 1} pods completed`);
}

function withOutcome({ status: { conditions } }: BatchJob | Workflow, text: string): Progress {
  const failed = conditionOf(conditions, 'Failed');
  if (failed?.status === 'True')
    return { state: 'stuck', text: `failed: ${withoutProgramText(failed.message ?? '')}` };
  return { state: isConditionTrue(conditions, 'Complete') ? 'done' : 'underway', text };
}
