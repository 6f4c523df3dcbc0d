/**
 * Stores data that is too large for a workflow's status in ConfigMaps that the workflow owns.
 *
 * Invariant: a ConfigMap is immutable and named after its content. Writing it twice is harmless, and a cached copy is
 * never out of date.
 */
import { createHash } from 'node:crypto';
import { workflowLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { ConfigMap } from '../../../../api/kinds/resources.ts';
import { undefinedIf, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import { mapInSlices, TimeSlice } from '../../../../lib/in-turns.ts';
import { sortedJson } from '../../../../lib/json.ts';
import { sha256Hex } from '../../../../lib/sha256.ts';
import { type Entries, splitEntries } from '../../../toolkit/config-map-chunks.ts';
import { maxItems } from '../expressions/evaluation.ts';
import type { StepContext } from '../step-context.ts';
import { StepError } from '../step-error.ts';

export type EntriesContext = Pick<StepContext, 'workflow' | 'client' | 'cache'>;

export const chunkBytes = 256 * 1024;

export function digestOf(value: unknown): string {
  return sha256Hex(sortedJson(value));
}

/** Returns the `digestOf` an object with these entries, whose keys are indexes. Yields to the event loop meanwhile. */
export async function digestOfEntries(entries: Entries): Promise<string> {
  const hash = createHash('sha256').update('{');
  await mapInSlices(
    entries.toSorted(([left], [right]) => Number(left) - Number(right)),
    ([key, text], position) =>
      hash.update(`${position > 0 ? ',' : ''}${JSON.stringify(key)}:${JSON.stringify(text)}`),
  );
  return hash.update('}').digest('hex');
}

/** Stores the entries, and returns the names of their ConfigMaps. `purpose` becomes part of each name. */
export async function storeEntries(
  entries: Entries,
  purpose: string,
  { workflow, client }: EntriesContext,
): Promise<string[]> {
  const { namespace, name: workflowName, uid } = workflow.metadata;
  const owned = { labels: { [workflowLabel]: workflowName }, ownerReferences: [ownerReference(workflow)] };
  const names: string[] = [];
  for (const data of splitEntries(entries, chunkBytes)) {
    const name = `${workflowName}-${purpose}-${digestOf([uid, data]).slice(0, 16)}`;
    await client
      .create(ConfigMap, { metadata: { namespace, name, ...owned }, data, immutable: true })
      .catch(undefinedIf('AlreadyExists'));
    names.push(name);
  }
  return names;
}

/** Throws StepError if one of the ConfigMaps has been deleted. */
export async function loadEntries(names: readonly string[], context: EntriesContext): Promise<Entries> {
  const chunks: Entries[] = [];
  let count = 0;
  const slice = new TimeSlice();
  for (const name of names) {
    if (slice.isOver) await slice.next();
    const map = await readConfigMap(name, context);
    if (!map)
      throw new StepError(
        'ResultLost',
        `ConfigMap "${name}", which held the result of an earlier step, was deleted; repeat that step with gantry retry --from STEP`,
      );
    const entries = Object.entries(map.data ?? {});
    count += entries.length;
    // Validate the keys, because a user can replace the ConfigMap and the callers use the keys as array indexes.
    if (count > maxItems || !entries.every(([index]) => /^\d{1,5}$/.test(index)))
      throw new StepError(
        'ResultLost',
        `ConfigMap "${name}" does not hold the result of a step; repeat that step with gantry retry --from STEP`,
      );
    chunks.push(entries);
  }
  return chunks.flat();
}

export async function readConfigMap(
  name: string,
  { workflow, client, cache }: EntriesContext,
): Promise<ConfigMap | undefined> {
  const key = { namespace: workflow.metadata.namespace, name };
  return cache(ConfigMap).get(key) ?? (await client.get(ConfigMap, key).catch(undefinedIfNotFound));
}
