/** Finds the jobs that a workflow's steps have started, including those of its sub-workflows. */
import { Workflow } from '../../api/kinds/resources.ts';
import { type StepSummary, stepSummaries } from '../../api/kinds/workflows/step-summaries.ts';
import { unknownName } from '../../api/kinds/workflows/values.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { WatchContext } from '../watch/streams.ts';
import { followWorkflow } from './follow-workflow.ts';

export interface StepJobsRequest {
  /** Limits the result to this step. */
  step?: string | undefined;
  /** Whether to continue until the workflow finishes. */
  follow: boolean;
  /**
   * Called once for the latest attempt of each step. Calls for running steps overlap if `follow` is set. The job of
   * a service step never finishes, so its `signal` aborts when the workflow finishes.
   */
  visit(job: string, how: { follow: boolean; signal: AbortSignal }): Promise<void>;
}

/** Visits the jobs in the order of the steps. Throws UsageError if the workflow has no step `request.step`. */
export async function visitStepJobs(
  context: WatchContext,
  workflow: Workflow,
  request: StepJobsRequest,
): Promise<void> {
  checkStep(workflow, request.step);
  const seen = new Set<string>();
  const finished = new AbortController();
  const errors: unknown[] = [];
  const following: Promise<unknown>[] = [];
  let inOrder: Promise<unknown> = Promise.resolve();
  const visitChild = async ({ type, phase }: StepSummary, child: string): Promise<void> => {
    if (context.signal.aborted || errors.length > 0) return;
    const follow = request.follow && phase === 'Running';
    const signal =
      type === 'Service' && follow ? AbortSignal.any([context.signal, finished.signal]) : context.signal;
    if (type !== 'Workflow') return request.visit(child, { follow, signal });
    const key = { namespace: workflow.metadata.namespace, name: child };
    const subWorkflow = await context.client.get(Workflow, key).catch(undefinedIfNotFound);
    if (subWorkflow) await visitStepJobs(context, subWorkflow, { follow, visit: request.visit });
  };
  const visitNew = (state: Workflow): void => {
    for (const step of stepSummaries(state)) {
      const { name, child, phase } = step;
      if (child === undefined || seen.has(child) || (request.step ?? name) !== name) continue;
      seen.add(child);
      const visit = () => visitChild(step, child).catch((error: unknown) => errors.push(error));
      if (request.follow && phase === 'Running') following.push(inOrder.then(visit));
      else inOrder = inOrder.then(visit);
    }
  };
  try {
    if (!request.follow) visitNew(workflow);
    else await followWorkflow(context, workflow, visitNew);
  } finally {
    finished.abort();
    await Promise.all([inOrder, ...following]);
  }
  if (errors.length > 0) throw errors[0];
}

function checkStep(workflow: Workflow, step: string | undefined): void {
  const names = stepSummaries(workflow).map(({ name }) => name);
  if (step === undefined || names.includes(step)) return;
  throw new UsageError(unknownName('step', step, names));
}
