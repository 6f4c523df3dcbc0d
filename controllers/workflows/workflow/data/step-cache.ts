/**
 * The cache of step results. An entry is a ConfigMap that is named after the digest of the step's inputs. It belongs
 * to no workflow, and is deleted when it expires. A large result continues in ConfigMaps that the entry owns.
 *
 * Invariant: only a complete, unchanged entry is a hit. A partial entry left by a killed controller is a miss.
 */
import { ConfigMap } from '../../../../api/kinds/resources.ts';
import { hasReason, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { ownerReference, timestamp } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { controller } from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { type Entries, splitEntries } from '../../../toolkit/config-map-chunks.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import type { StepContext } from '../step-context.ts';
import { stepDirectory } from './artifact-volumes.ts';
import { chunkBytes, digestOfEntries, readConfigMap } from './stored-entries.ts';

/** Label on ConfigMap, set by the workflow controller. The name of the step that stored this cache entry. */
const cacheLabel = 'gantry.dev/step-cache';
/** Annotation on ConfigMap, set by the workflow controller. When the cache entry expires. */
const expiresAnnotation = 'gantry.dev/expires-at';
/** Annotation on ConfigMap, set by the workflow controller. The number of ConfigMaps that hold the cached result. */
const partsAnnotation = 'gantry.dev/parts';
/** Annotation on ConfigMap, set by the workflow controller. The digest of the cached result. */
const digestAnnotation = 'gantry.dev/result-digest';
/** Annotation on ConfigMap, set by the workflow controller. The cached step's directory in the artifact store. */
export const artifactsAnnotation = 'gantry.dev/artifacts';

export interface CachedResult {
  entry: ConfigMap;
  results: Entries;
  /** The directory of the step that produced the artifacts, if it has any. */
  directory: string | undefined;
}

/** The most ConfigMaps in one cache entry. Users can write entries too; no real result needs this many. */
const maxParts = 1000;

const entryName = (inputs: string): string => `step-cache-${inputs.slice(0, 40)}`;

function partName({ metadata: { name, uid = '' } }: ConfigMap, part: number): string {
  return `${name}-${uid.slice(0, 8)}-${part}`;
}

function expiryMs({ metadata }: ConfigMap): number {
  return Date.parse(metadata.annotations?.[expiresAnnotation] ?? '');
}

/** Returns the cached result, unless it has expired or is older than the step allows. */
export async function readCache(inputs: string, context: StepContext): Promise<CachedResult | undefined> {
  const { workflow, step, clock, client } = context;
  if (!step.cache) return undefined;
  // Bypass the informer's cache, because a user may have just deleted the entry to force a new run.
  const key = { namespace: workflow.metadata.namespace, name: entryName(inputs) };
  const entry = await client.get(ConfigMap, key).catch(undefinedIfNotFound);
  if (!entry) return undefined;
  const { creationTimestamp, annotations } = entry.metadata;
  const untilMs = Math.min(
    expiryMs(entry),
    Date.parse(creationTimestamp ?? '') + step.cache.ttlSeconds * 1000,
  );
  if (!(clock.now() < untilMs)) return undefined;
  if (Number(annotations?.[partsAnnotation]) > maxParts) return undefined;
  const maps = [entry];
  for (let part = 1; part < Number(annotations?.[partsAnnotation]); part++) {
    const map = await readConfigMap(partName(entry, part), context);
    if (!map) return undefined;
    maps.push(map);
  }
  const results = maps.flatMap(({ data = {} }) => Object.entries(data));
  if (annotations?.[digestAnnotation] !== (await digestOfEntries(results))) return undefined;
  const directory = annotations[artifactsAnnotation];
  // Gantry may later delete this directory, so accept only the directory of a step in this namespace.
  const stepOfNamespace = new RegExp(`^${key.namespace}(/[a-z0-9][a-z0-9.-]*){2}$`);
  const isValid = step.artifacts?.outputs?.length ? stepOfNamespace.test(directory ?? '') : !directory;
  return isValid ? { entry, results, directory } : undefined;
}

/** Replaces the entry for these inputs. */
export async function writeCache(inputs: string, results: Entries, context: StepContext): Promise<void> {
  const { workflow, step, clock, client } = context;
  if (!step.cache) return;
  const { namespace } = workflow.metadata;
  const key = { namespace, name: entryName(inputs) };
  const [first = {}, ...rest] = splitEntries(results, chunkBytes);
  const annotations = {
    [expiresAnnotation]: timestamp(clock.now() + step.cache.ttlSeconds * 1000),
    [partsAnnotation]: String(1 + rest.length),
    [digestAnnotation]: await digestOfEntries(results),
    ...(step.artifacts?.outputs?.length ? { [artifactsAnnotation]: stepDirectory(workflow, step.name) } : {}),
  };
  const metadata = { ...key, labels: { [cacheLabel]: step.name }, annotations };
  await ignoringChanges(() => client.delete(ConfigMap, key));
  try {
    const entry = await client.create(ConfigMap, { metadata, data: first, immutable: true });
    for (const [index, data] of rest.entries()) {
      const part = { namespace, name: partName(entry, index + 1), ownerReferences: [ownerReference(entry)] };
      await client.create(ConfigMap, { metadata: part, data, immutable: true });
    }
  } catch (error) {
    // Another workflow has just stored its result for the same inputs.
    if (hasReason(error, 'AlreadyExists')) return;
    // A step that has succeeded must finish even if the namespace's quota has no room for the cache entry.
    if (!hasReason(error, 'Forbidden')) throw error;
    const message = `cannot cache the result of step ${step.name}: ${messageOf(error)}`;
    context.events.record(workflow, { type: 'Warning', reason: 'FailedCache', message });
  }
}

const isEntry = ({ metadata }: ConfigMap): boolean => metadata.labels?.[cacheLabel] !== undefined;

/** Limits the delay of a timer, which overflows after 24 days. */
const longestWaitMs = 24 * 3600_000;

/** The controller that deletes expired entries. */
export const stepCacheController = controller(ConfigMap)
  .options({ name: 'workflow-cache' })
  .when(({ object }) => isEntry(object))
  .reconcile(async (entry, { client, clock }) => {
    const leftMs = expiryMs(entry) - clock.now();
    if (!isEntry(entry) || Number.isNaN(leftMs)) return undefined;
    if (leftMs > 0) return { requeueAfterMs: Math.min(leftMs, longestWaitMs) };
    return deleteEntry(entry, client);
  });

export function deleteEntry({ metadata }: ConfigMap, client: Client): Promise<undefined> {
  return ignoringChanges(() => client.delete(ConfigMap, metadata, { preconditions: { uid: metadata.uid } }));
}
