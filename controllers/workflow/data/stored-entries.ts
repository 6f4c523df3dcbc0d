/**
 * Stores data that is too large for a workflow's status in ConfigMaps that the workflow owns.
 *
 * Invariant: a ConfigMap is immutable and named after its content. Writing it twice is harmless, and a cached copy is
 * never out of date.
 */
import { createHash } from 'node:crypto';
import { workflowLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { ConfigMap } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import { type Entries, splitEntries } from '../../config-map-chunks.ts';
import { found } from '../../found.ts';
import { withSortedKeys } from '../../sort-keys.ts';
import type { StepContext } from '../step-context.ts';
import { StepError } from '../step-error.ts';

type Context = Pick<StepContext, 'workflow' | 'client' | 'cache'>;

export const chunkBytes = 256 * 1024;

export function digestOf(value: unknown): string {
  return createHash('sha256')
    .update(JSON.stringify(withSortedKeys(value)))
    .digest('hex');
}

/** Returns the names of the ConfigMaps. `purpose` is a word in each name. */
export async function storeEntries(
  entries: Entries,
  purpose: string,
  { workflow, client }: Context,
): Promise<string[]> {
  const { namespace, name: workflowName, uid } = workflow.metadata;
  const owned = { labels: { [workflowLabel]: workflowName }, ownerReferences: [ownerReference(workflow)] };
  const names: string[] = [];
  for (const data of splitEntries(entries, chunkBytes)) {
    const name = `${workflowName}-${purpose}-${digestOf([uid, data]).slice(0, 16)}`;
    try {
      await client.create(ConfigMap, { metadata: { namespace, name, ...owned }, data, immutable: true });
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists')) throw error;
    }
    names.push(name);
  }
  return names;
}

/** Throws StepError if one of the ConfigMaps has been deleted. */
export async function loadEntries(names: readonly string[], context: Context): Promise<Entries> {
  const chunks: Entries[] = [];
  for (const name of names) {
    const map = await readConfigMap(name, context);
    if (!map)
      throw new StepError(
        'ResultLost',
        `ConfigMap "${name}", which held the result of an earlier step, was deleted; repeat that step with gantry retry --from STEP`,
      );
    chunks.push(Object.entries(map.data ?? {}));
  }
  return chunks.flat();
}

export async function readConfigMap(
  name: string,
  { workflow, client, cache }: Context,
): Promise<ConfigMap | undefined> {
  const key = { namespace: workflow.metadata.namespace, name };
  return cache(ConfigMap).get(key) ?? (await found(() => client.get(ConfigMap, key)));
}
