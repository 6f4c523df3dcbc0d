/**
 * Stores the outputs of a job's tasks in ConfigMaps that the job owns, so that they outlive the tasks. Each key is an
 * index, and its value is an `IndexResult` as JSON. The controller appends to the newest ConfigMap until it is full.
 *
 * Invariant: an index's result is stored before the job's status counts the index as succeeded.
 */
import { parseRanges } from '../../../../api/kinds/jobs/index-ranges.ts';
import { outputsOfLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { ConfigMap, type Job, type Task } from '../../../../api/kinds/resources.ts';
import { maxTaskOutputBytes } from '../../../../api/kinds/tasks/output-values.ts';
import { hasReason } from '../../../../api/meta/api-error.ts';
import { controllerOf, ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { type Entries, splitEntries } from '../../../toolkit/config-map-chunks.ts';

export interface IndexResult {
  /** The UID of the task that succeeded. */
  task: string;
  /** The text of each output. */
  outputs: Record<string, string>;
}

/** The limit for the outputs of all tasks of a job, which the controllers hold in memory. */
const maxJobOutputBytes = 32 * 1024 ** 2;

/** Small enough that rewriting a ConfigMap for each new result is cheap. */
const chunkBytes = 64 * 1024;

/** Returns the fields that make a task report its outputs. In a distributed job, only the leader reports them. */
export function outputFieldsOf(
  { spec }: Job,
  index: number,
): Pick<Task['spec'], 'outputs' | 'maxOutputBytes'> {
  if (!spec.outputs?.length) return {};
  if (spec.distributed) return index === 0 ? { outputs: spec.outputs } : {};
  const share = Math.floor(maxJobOutputBytes / (spec.completions ?? spec.parallelism ?? 1));
  return { outputs: spec.outputs, ...(share < maxTaskOutputBytes ? { maxOutputBytes: share } : {}) };
}

/** Stores the results of the succeeded tasks that the job's status does not count yet. */
export async function saveOutputs(
  job: Job,
  tasks: readonly Task[],
  { cache, client }: Pick<ReconcileContext, 'cache' | 'client'>,
): Promise<void> {
  if (job.spec.outputs === undefined || job.metadata.deletionTimestamp !== undefined) return;
  const results = newResults(job, tasks);
  if (results.length === 0) return;
  try {
    await append(job, { results, maps: cache(ConfigMap).ownedBy(job) }, client);
  } catch (error) {
    if (!hasReason(error, 'Conflict', 'AlreadyExists', 'NotFound')) throw error;
    await append(job, { results, maps: await listOutputMaps(job, client) }, client);
  }
}

/** Reads the stored results from the API server, as JSON by index. */
export async function readIndexResults(job: Job, client: Client): Promise<Map<string, string>> {
  return resultsIn(await listOutputMaps(job, client));
}

/** If an index succeeded twice, as it can when a group of tasks restarts, the later result counts. */
function resultsIn(maps: readonly ConfigMap[]): Map<string, string> {
  const ordered = maps.toSorted((left, right) => numberOf(left) - numberOf(right));
  return new Map(ordered.flatMap(({ data = {} }) => Object.entries(data)));
}

function numberOf({ metadata: { name } }: ConfigMap): number {
  return Number(name.slice(name.lastIndexOf('-') + 1)) || 0;
}

async function listOutputMaps({ metadata }: Job, client: Client): Promise<ConfigMap[]> {
  const { namespace, name, uid } = metadata;
  const { items } = await client.list(ConfigMap, { namespace, labelSelector: `${outputsOfLabel}=${name}` });
  return items.filter((map) => controllerOf(map)?.uid === uid);
}

function newResults(job: Job, tasks: readonly Task[]): Entries {
  const counted = parseRanges(job.status.completedIndexes ?? '', 100_000);
  const results = new Map<string, string>();
  for (const task of tasks) {
    const { metadata, spec, status } = task;
    if (status.phase !== 'Succeeded' || counted.has(spec.index ?? 0)) continue;
    if (controllerOf(task)?.uid !== job.metadata.uid) continue;
    const result: IndexResult = { task: metadata.uid ?? '', outputs: status.outputs ?? {} };
    results.set(String(spec.index ?? 0), JSON.stringify(result));
  }
  return [...results];
}

async function append(
  job: Job,
  { results, maps }: { results: Entries; maps: readonly ConfigMap[] },
  client: Client,
): Promise<void> {
  const known = resultsIn(maps);
  const missing = results.filter(([index, result]) => known.get(index) !== result);
  if (missing.length === 0) return;
  const { namespace, name, uid = '' } = job.metadata;
  const prefix = `${name}-outputs-${uid.slice(0, 8)}-`;
  const last = Math.max(0, ...maps.map(numberOf));
  const newest = maps.find(({ metadata }) => metadata.name === `${prefix}${last}`);
  const stored = Object.entries(newest?.data ?? {});
  for (const [offset, data] of splitEntries([...stored, ...missing], chunkBytes).entries()) {
    if (offset === 0 && newest) await client.update(ConfigMap, { ...newest, data });
    else {
      const owned = { labels: { [outputsOfLabel]: name }, ownerReferences: [ownerReference(job)] };
      await client.create(ConfigMap, {
        metadata: { namespace, name: `${prefix}${last + offset}`, ...owned },
        data,
      });
    }
  }
}
