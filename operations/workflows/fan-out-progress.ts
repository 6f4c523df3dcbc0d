/**
 * Reads the progress of steps with `forEach` from their jobs. The Workflow's status does not have it, because that
 * would cost a write for each item.
 */
import { workflowLabel, workflowStepLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, type Workflow } from '../../api/kinds/resources.ts';
import { stepSummaries } from '../../api/kinds/workflows/step-summaries.ts';
import type { WatchContext } from '../watch/streams.ts';

/** The item counts of fan-outs, by the name of the step's job. */
export type FanOutProgress = ReadonlyMap<string, { total: number; succeeded: number; running: number }>;

/** Bounds the size of the request and its response. */
const maxSteps = 50;

/** Returns the progress of up to `maxSteps` running fan-outs. Sends no request if there are none. */
export async function fanOutProgress(
  { client, signal }: Omit<WatchContext, 'clock'>,
  workflow: Workflow,
): Promise<FanOutProgress> {
  const steps = stepSummaries(workflow)
    .filter(({ phase, definition }) => phase === 'Running' && definition.forEach !== undefined)
    .slice(0, maxSteps)
    .map(({ name }) => name);
  if (steps.length === 0) return new Map();
  const { namespace, name } = workflow.metadata;
  const labelSelector = `${workflowLabel}=${name},${workflowStepLabel} in (${steps.join(',')})`;
  const { items } = await client.list(Job, { namespace, labelSelector, signal });
  // A job that only checks the step's cached artifacts has no items.
  const jobs = items.filter(({ spec }) => spec.indexEnv !== undefined);
  return new Map(
    jobs.map(({ metadata, spec, status: { succeeded = 0, running = 0 } }) => [
      metadata.name,
      { total: spec.completions ?? 0, succeeded, running },
    ]),
  );
}
