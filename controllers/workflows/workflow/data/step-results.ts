/**
 * Gathers the result of a step from its job. A result has one entry for each item of a fan-out, keyed by index, and
 * otherwise the single entry 0. The workflow keeps its own copy, so the job may be deleted.
 */
import { parseRanges } from '../../../../api/kinds/jobs/index-ranges.ts';
import type { Job } from '../../../../api/kinds/resources.ts';
import { TimeSlice } from '../../../../lib/in-turns.ts';
import type { Entries } from '../../../toolkit/config-map-chunks.ts';
import { type IndexResult, readIndexResults } from '../../../workloads/job/batch/job-outputs.ts';
import type { StepContext } from '../step-context.ts';
import { StepError } from '../step-error.ts';
import { stepDirectory } from './artifact-volumes.ts';
import { type EntriesContext, loadEntries } from './stored-entries.ts';

export interface ItemResult {
  /** The text of each output. */
  outputs: Record<string, string>;
  /** The directory in the artifact store that the successful task wrote. It has a subdirectory for each artifact. */
  artifacts?: string;
}

/** Returns each `ItemResult` of a complete step as JSON, in the order of the items. */
export async function loadResultTexts(names: readonly string[], context: EntriesContext): Promise<string[]> {
  const texts: string[] = [];
  for (const [index, text] of await loadEntries(names, context)) texts[Number(index)] = text;
  return texts;
}

/** Returns the result of a complete job. Throws StepError if a part of it is missing. */
export async function gatherResults(job: Job, context: StepContext): Promise<Entries> {
  const results = await succeededItems(job, context);
  const count = context.step.forEach === undefined ? 1 : (job.spec.completions ?? 1);
  return Array.from({ length: count }, (_, index) => {
    const result = results.get(String(index));
    if (result !== undefined) return [String(index), result] as const;
    throw new StepError(
      'ResultLost',
      `job ${job.metadata.name} has no stored outputs for index ${index}; its ConfigMaps were deleted, or the task ran on a node with an older release`,
    );
  });
}

/** Returns the `ItemResult` of each item that succeeded in this job or an earlier attempt, as JSON by index. */
export async function succeededItems(job: Job, context: StepContext): Promise<Map<string, string>> {
  const { spec, status } = job;
  const results = new Map(await loadEntries(context.status.results ?? [], context));
  if (spec.outputs === undefined) {
    const empty: ItemResult = { outputs: {} };
    for (const index of parseRanges(status.completedIndexes ?? '', spec.completions ?? 1))
      results.set(String(index), JSON.stringify(empty));
    return results;
  }
  const slice = new TimeSlice();
  for (const [index, text] of await readIndexResults(job, context.client)) {
    if (slice.isOver) await slice.next();
    const { task, outputs }: IndexResult = JSON.parse(text);
    if (spec.outputs.some(({ name }) => !Object.hasOwn(outputs, name))) continue;
    const hasFiles = context.step.artifacts?.outputs?.length;
    const result: ItemResult = {
      outputs,
      ...(hasFiles ? { artifacts: `${stepDirectory(context.workflow, context.step.name)}/${task}` } : {}),
    };
    results.set(index, JSON.stringify(result));
  }
  return results;
}
