/**
 * Determines which namespaces, ConfigMaps, Secrets, Uploads and PersistentVolumes a node may read. It may read
 * an object if a task on that node references the object and has not terminated. The type of a PersistentVolume
 * declares which Secrets the node needs to mount it, and whether the node needs its claim. A node may also read the
 * keys of the encrypted volumes on its own disk.
 *
 * A task can be pinned to an older revision of a ConfigMap or Secret. The node may read an older revision
 * only if one of its unterminated tasks is pinned to that revision.
 */

import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { publicNamespace } from '../../kinds/access/cluster-info.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import { keyNameOf, volumeNameOfKey } from '../../kinds/storage/encrypted-volume.ts';
import type { PersistentVolume } from '../../kinds/storage/persistent-volume.ts';
import type { PersistentVolumeClaim } from '../../kinds/storage/persistent-volume-claim.ts';
import type { Upload } from '../../kinds/storage/upload.ts';
import { nodeOfVolume } from '../../kinds/storage/volume-names.ts';
import { parseConfigPins } from '../../kinds/tasks/config-pins.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal, type TaskPhase } from '../../kinds/tasks/task-phase.ts';
import { taskReferences } from '../../kinds/tasks/task-references.ts';
import { referencedNames } from '../../kinds/tasks/volume-references.ts';
import { persistentSourceOf } from '../../kinds/tasks/volume-types/volume-types.ts';
import type { AnyObject, KubeObject } from '../../meta/object-meta.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { tasksOnNode } from '../watch/task-index.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

interface Reference {
  plural: string;
  namespace: string | undefined;
  name: string;
  /**
   * The revision to read, if the node requests an earlier version of the object instead of the current one.
   */
  asOf?: number | undefined;
}

export function referenceTo({ plural }: { plural: string }, { metadata }: KubeObject): Reference {
  return { plural, namespace: metadata.namespace, name: metadata.name };
}

/**
 * Returns whether one of the node's tasks references the object, in which case the node may read the object.
 * The lookup uses the watch cache, which indexes tasks by node name. Only the node's own tasks therefore have
 * to be parsed.
 */
export function isReferencedFrom(
  { cache, kinds }: { cache: WatchCache; kinds: KindTable },
  node: string,
  { plural, namespace, name, asOf }: Reference,
): boolean {
  // ConfigMaps in kube-public are meant to be readable by all clients.
  if (namespace === publicNamespace && plural === 'configmaps') return true;
  if (plural === 'persistentvolumes')
    return isMountedOn(cache, node, cache.kind(names.PersistentVolume).get(name));
  if (plural === 'persistentvolumeclaims') {
    const claim = cache
      .kind(names.PersistentVolumeClaim)
      .get(`${namespace}/${name}`)
      ?.parse<PersistentVolumeClaim>();
    const volume = cache.kind(names.PersistentVolume).get(claim?.spec.volumeName ?? '');
    const spec = volume?.parse<PersistentVolume>().spec;
    if (!spec || !persistentSourceOf(spec)?.type.nodeReadsClaim) return false;
    return spec.claimRef?.uid === claim?.metadata.uid && isMountedOn(cache, node, volume);
  }
  const encrypted = plural === 'secrets' ? volumeOfKey(cache, { namespace, name }) : undefined;
  if (encrypted) return asOf === undefined && nodeOfVolume(encrypted) === node;
  const isNamespace = plural === 'namespaces';
  if (isNamespace && name === systemNamespace) return true;
  const taskNamespace = isNamespace ? name : namespace;
  const tasks = kinds.byPlural('gantry.dev', 'v1', 'tasks');
  if (!tasks || taskNamespace === undefined) return false;
  for (const cached of tasksOnNode(cache.kind(tasks.kind), node)) {
    if (!cached.key.startsWith(`${taskNamespace}/`)) continue;
    if (isTerminal(cached.field(tasks.kind, 'status.phase') as TaskPhase | undefined)) continue;
    if (isNamespace) return true;
    const { metadata, spec } = cached.parse<Task>();
    if (plural === names.Upload.plural) {
      if (usesUpload(cache, { metadata, spec }, name)) return true;
      continue;
    }
    const { configMaps, secrets } = taskReferences(spec);
    if (!(plural === 'secrets' ? secrets : configMaps).has(name)) continue;
    const pin =
      asOf === undefined ? undefined : parseConfigPins(metadata).get(`${plural.slice(0, -1)}/${name}`);
    if (asOf === undefined || pin?.revision === String(asOf)) return true;
  }
  if (plural !== 'secrets' || asOf !== undefined) return false;
  for (const volume of cache.kind(names.PersistentVolume).list({}))
    if (namesNodeSecret(volume, { namespace, name }) && isMountedOn(cache, node, volume)) return true;
  return false;
}

/** Returns the PersistentVolume whose key the Secret holds, or would hold. */
export function volumeOfKey(
  cache: WatchCache,
  secret: { namespace?: string | undefined; name: string },
): PersistentVolume | undefined {
  const name = volumeNameOfKey(secret);
  const volume = name && cache.kind(names.PersistentVolume).get(name)?.parse<PersistentVolume>();
  return volume && keyNameOf(volume) === secret.name ? volume : undefined;
}

/** Returns the parts of an Upload. Pass this function to `CachedObject.fact`. */
export const partsOfUpload = (object: AnyObject): readonly string[] => (object as Upload).parts ?? [];

/** Returns whether a volume of the task names the Upload, or names one that has it as a part. */
function usesUpload(
  cache: WatchCache,
  { metadata, spec }: Pick<Task, 'metadata' | 'spec'>,
  name: string,
): boolean {
  return referencedNames(spec, 'Upload').some((upload) => {
    const whole = cache.kind(names.Upload).get(`${metadata.namespace}/${upload}`);
    return upload === name || whole?.fact(partsOfUpload).includes(name);
  });
}

/** Returns the Secrets that a node needs to mount a PersistentVolume. Pass this function to `CachedObject.fact`. */
function nodeSecretsOf({ spec = {} }: AnyObject): JsonObject[] {
  const found = persistentSourceOf(spec);
  return found?.type.nodeSecrets(found.source).filter(isJsonObject) ?? [];
}

function namesNodeSecret(volume: CachedObject, { namespace, name }: Omit<Reference, 'plural'>): boolean {
  return volume.fact(nodeSecretsOf).some((one) => one['name'] === name && one['namespace'] === namespace);
}

/** Returns whether a task on the node uses the volume, through its claim or as a data task. */
function isMountedOn(cache: WatchCache, node: string, volume: CachedObject | undefined): boolean {
  if (!volume) return false;
  const {
    metadata,
    spec: { claimRef },
  } = volume.parse<PersistentVolume>();
  for (const namespace of new Set([claimRef?.namespace ?? systemNamespace, systemNamespace]))
    for (const cached of tasksOnNode(cache.kind(names.Task), node)) {
      if (!cached.key.startsWith(`${namespace}/`) || !cached.bytes.includes(`"${metadata.name}"`)) continue;
      const { spec, status } = cached.parse<Task>();
      const used = [
        ...Object.values(spec.claimVolumes ?? {}).map(({ volumeName }) => volumeName),
        ...referencedNames(spec, 'PersistentVolume'),
      ];
      if (!isTerminal(status.phase) && used.includes(metadata.name)) return true;
    }
  return false;
}
