/** Finds the workflows that ran the same definition. */
import { cronWorkflowLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Workflow } from '../../api/kinds/resources.ts';
import type { NamespaceScope } from '../objects/task-name.ts';

export type RunSource = { template: string } | { cronWorkflow: string };

/** Returns the runs of a template or CronWorkflow, newest first. */
export async function listRuns(
  { client, namespace }: NamespaceScope,
  source: RunSource,
): Promise<Workflow[]> {
  const selector =
    'template' in source
      ? { fieldSelector: `spec.template=${source.template}` }
      : { labelSelector: `${cronWorkflowLabel}=${source.cronWorkflow}` };
  const { items } = await client.list(Workflow, { namespace, ...selector });
  const createdMs = ({ metadata }: Workflow): number => Date.parse(metadata.creationTimestamp ?? '');
  return items.reverse().sort((left, right) => createdMs(right) - createdMs(left));
}

/** Returns the template or CronWorkflow that a workflow is a run of, if any. */
export function sourceOf({ metadata, spec }: Workflow): RunSource | undefined {
  if (spec.template !== undefined) return { template: spec.template };
  const cronWorkflow = metadata.labels?.[cronWorkflowLabel];
  return cronWorkflow === undefined ? undefined : { cronWorkflow };
}
