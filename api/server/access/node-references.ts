/**
 * Determines which namespaces, ConfigMaps, Secrets, Uploads and PersistentVolumes a node may read. It may read
 * an object if a task on that node references the object and has not terminated. A task also references the
 * claims of its CSI volumes, and the Secrets that its CSI and CephFS volumes name for node operations.
 *
 * A task can be pinned to an older revision of a ConfigMap or Secret. The node may read an older revision
 * only if one of its unterminated tasks is pinned to that revision.
 */

import { publicNamespace } from '../../kinds/access/cluster-info.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type { PersistentVolume } from '../../kinds/storage/persistent-volume.ts';
import type { PersistentVolumeClaim } from '../../kinds/storage/persistent-volume-claim.ts';
import type { Upload } from '../../kinds/storage/upload.ts';
import { parseConfigPins } from '../../kinds/tasks/config-pins.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal, type TaskPhase } from '../../kinds/tasks/task-phase.ts';
import { taskReferences } from '../../kinds/tasks/task-references.ts';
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
    const { csi, claimRef } = volume?.parse<PersistentVolume>().spec ?? {};
    return csi !== undefined && claimRef?.uid === claim?.metadata.uid && isMountedOn(cache, node, volume);
  }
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

/** Returns the parts of an Upload. Pass this function to `CachedObject.fact`. */
export const partsOfUpload = (object: AnyObject): readonly string[] => (object as Upload).parts ?? [];

/** Returns whether a volume of the task names the Upload, or names one that has it as a part. */
function usesUpload(
  cache: WatchCache,
  { metadata, spec }: Pick<Task, 'metadata' | 'spec'>,
  name: string,
): boolean {
  return (spec.volumes ?? []).some(({ upload }) => {
    if (!upload) return false;
    const whole = cache.kind(names.Upload).get(`${metadata.namespace}/${upload.name}`);
    return upload.name === name || whole?.fact(partsOfUpload).includes(name);
  });
}

const nodeSecretFields = ['nodeStageSecretRef', 'nodePublishSecretRef', 'nodeExpandSecretRef'];

function namesNodeSecret(volume: CachedObject, { namespace, name }: Omit<Reference, 'plural'>): boolean {
  if (volume.bytes.includes('"cephfs"')) {
    const { secretRef } = (volume.parse<PersistentVolume>().spec.cephfs ?? {}) as {
      secretRef?: Partial<Reference>;
    };
    if (secretRef?.name === name && secretRef.namespace === namespace) return true;
  }
  if (!volume.bytes.includes('SecretRef"')) return false;
  const csi = (volume.parse<PersistentVolume>().spec.csi ?? {}) as Record<
    string,
    Partial<Reference> | undefined
  >;
  return nodeSecretFields.some((field) => csi[field]?.name === name && csi[field].namespace === namespace);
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
        ...(spec.volumes ?? []).map(({ persistentVolume }) => persistentVolume?.name),
      ];
      if (!isTerminal(status.phase) && used.includes(metadata.name)) return true;
    }
  return false;
}
