/**
 * Handles the PersistentVolumeClaims of tasks that are being bound to nodes. When the first task that uses an
 * unbound claim is bound, the same transaction creates a local volume for the claim on that node. Later tasks
 * that use the claim can be bound only to that node. Two tasks that share a new claim therefore never end up
 * on different nodes, even with several schedulers. A volume that several nodes can mount is checked against
 * its other users instead (volume-users.ts).
 *
 * - `ClaimSnapshots` holds the last known state of claims and their volumes, from the cache or the store.
 * - `ClaimPlan` holds the changes that one attempt of the transaction makes to those claims and volumes.
 */

import { getOrCreate } from '../../../lib/maps.ts';
import { names } from '../../kinds/names.ts';
import { holdProblem } from '../../kinds/storage/claim-hold.ts';
import { dataSourceOf, isUnpopulated, populationProblem } from '../../kinds/storage/data-source.ts';
import { canEncrypt, cannotEncryptMessage, encryptsVolumes } from '../../kinds/storage/encrypted-volume.ts';
import { bytesOf, localVolume } from '../../kinds/storage/local-volume.ts';
import type { PersistentVolume } from '../../kinds/storage/persistent-volume.ts';
import type { PersistentVolumeClaim } from '../../kinds/storage/persistent-volume-claim.ts';
import type { StorageClass } from '../../kinds/storage/storage-class.ts';
import {
  accessModeOf,
  isSingleNode,
  reachOf,
  unmetCondition,
  volumeTypeOf,
} from '../../kinds/storage/volume-access.ts';
import {
  isExternalProvisioner,
  localProvisioner,
  nodeThatMounts,
  pathOfVolume,
  unsupportedClaimReason,
} from '../../kinds/storage/volume-names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { ephemeralClaimsOf, foreignClaimProblem } from '../../kinds/tasks/task-claims.ts';
import { claimKeysOf } from '../../kinds/tasks/task-references.ts';
import type { ClaimVolume } from '../../kinds/tasks/task-schema.ts';
import { controllerOf, keyOf } from '../../meta/object-meta.ts';
import type { Compare, KeyValue, Operation } from '../../store/store.ts';
import type { Backend } from '../call.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { storeKey } from '../objects/keys.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import { stampObject } from '../objects/object-lifecycle.ts';
import { diskResource, type NodeSpace } from '../writes/allocation.ts';
import { dataTaskUsers, type VolumeUser, volumeUsers } from './volume-users.ts';

type ClaimBackend = Pick<Backend, 'writes' | 'cache' | 'clock' | 'random'>;

/** The last known state of a PersistentVolumeClaim and of the volume that it is bound to. */
interface ClaimSnapshot {
  claim?: PersistentVolumeClaim;
  revision: number;
  volume?: PersistentVolume;
}

export class ClaimSnapshots {
  readonly backend: ClaimBackend;
  readonly #seen = new Map<string, ClaimSnapshot>();

  constructor(backend: ClaimBackend) {
    this.backend = backend;
  }

  of(key: string): ClaimSnapshot {
    return getOrCreate(this.#seen, key, () => {
      const { cache } = this.backend;
      const claim = cache.kind(names.PersistentVolumeClaim).get(key);
      return snapshotOf(claim, (name) => cache.kind(names.PersistentVolume).get(name));
    });
  }

  /** Reloads the PersistentVolumeClaims of these tasks from the store. */
  async fetch(tasks: Iterable<CachedObject | undefined>): Promise<void> {
    const keys = new Set([...tasks].flatMap((task) => (task ? claimKeysOf(task.parse<Task>()) : [])));
    await Promise.all(
      [...keys].map(async (key) => this.learn(key, await this.#read(names.PersistentVolumeClaim, key))),
    );
  }

  /**
   * Replaces this class's possibly stale copy of a PersistentVolumeClaim with `kv`, which the caller has just
   * read from the store. The next attempt to bind tasks to nodes then works with current data. If the
   * PersistentVolumeClaim has a PersistentVolume, reloads that volume too.
   */
  async learn(key: string, kv: KeyValue | undefined): Promise<void> {
    const claim = kv && CachedObject.fromStore(key, kv);
    const { volumeName } = snapshotOf(claim, () => undefined).claim?.spec ?? {};
    const volume =
      volumeName === undefined ? undefined : await this.#read(names.PersistentVolume, volumeName);
    const snapshot = snapshotOf(claim, (name) => volume && CachedObject.fromStore(name, volume));
    // The users of such a volume are read from the cache, which must not be older than the claim.
    if (snapshot.volume && nodeThatMounts(snapshot.volume) === undefined)
      await this.backend.cache.waitUntilCurrent();
    this.#seen.set(key, snapshot);
  }

  async #read(kind: Parameters<typeof storeKey>[0], key: string): Promise<KeyValue | undefined> {
    return (await this.backend.writes.get(storeKey(kind, key))).kv;
  }
}

function snapshotOf(
  claim: CachedObject | undefined,
  volumeOf: (name: string) => CachedObject | undefined,
): ClaimSnapshot {
  if (!claim) return { revision: 0 };
  const seen = claim.parse<PersistentVolumeClaim>();
  const { volumeName } = seen.spec;
  const volume = volumeName === undefined ? undefined : volumeOf(volumeName);
  return {
    claim: seen,
    revision: claim.revision,
    ...(volume ? { volume: volume.parse<PersistentVolume>() } : {}),
  };
}

/**
 * The persistent volumes that a task's PersistentVolumeClaims resolve to when the task is bound to a node.
 */
export interface TaskClaims {
  /** The host path of each claim's volume, keyed by claim name. Stored in the task's `spec.claimPaths`. */
  paths: Record<string, string>;
  /** The volumes that are not a path on one node, keyed by claim name. Stored in `spec.claimVolumes`. */
  volumes: Record<string, ClaimVolume>;
  /** Records that the task uses each of its single-node claims in `volumes`, by the claim's `namespace/name`. */
  users: Map<string, VolumeUser>;
  /**
   * The `namespace/name` of each PersistentVolumeClaim that the task uses. They are saved in the node's
   * allocation record, which lists the tasks bound to the node.
   */
  keys: string[];
  /**
   * The PersistentVolumes to create for this task, keyed by the `namespace/name` of each
   * PersistentVolumeClaim.
   */
  newVolumes: Map<string, PersistentVolume>;
  /** The disk space, in bytes, that the volumes to be created for this task will take on the node. */
  bytes: number;
}

export class ClaimPlan {
  readonly #snapshots: ClaimSnapshots;
  readonly #used = new Set<string>();
  readonly #newVolumes = new Map<string, PersistentVolume>();
  readonly #users = new Map<string, VolumeUser>();

  constructor(snapshots: ClaimSnapshots) {
    this.#snapshots = snapshots;
  }

  /**
   * Returns the volumes that the task would get on the node, or a message explaining why it cannot be bound
   * there. Has no side effects.
   */
  resolveClaims(task: Task, node: string, space: NodeSpace): TaskClaims | string {
    const resolved: TaskClaims = {
      paths: {},
      volumes: {},
      users: new Map(),
      keys: claimKeysOf(task),
      newVolumes: new Map(),
      bytes: 0,
    };
    for (const key of resolved.keys) {
      const { claim, volume: bound } = this.#snapshots.of(key);
      const name = key.slice(key.indexOf('/') + 1);
      if (!claim) return `persistentvolumeclaim ${JSON.stringify(name)} not found`;
      if (ephemeralClaimsOf(task).includes(name) && controllerOf(claim)?.uid !== task.metadata.uid)
        return `persistentvolumeclaim ${JSON.stringify(name)} ${foreignClaimProblem}`;
      const hold = holdProblem(claim);
      if (hold !== undefined) return `persistentvolumeclaim ${JSON.stringify(name)} ${hold}`;
      const known = this.#newVolumes.get(key) ?? bound;
      if (known ? isUnpopulated(known) : dataSourceOf(claim))
        return `persistentvolumeclaim ${JSON.stringify(name)} ${populationProblem(claim)}`;
      const volume = known ?? this.#make(claim, { node, space });
      const problem =
        typeof volume === 'string'
          ? volume
          : (claimProblem(claim, volume, { node, space }) ?? this.#conflict(claim, volume, { node, space }));
      if (typeof volume === 'string' || problem !== undefined)
        return `persistentvolumeclaim ${JSON.stringify(name)} ${problem}`;
      const accessMode = accessModeOf(claim);
      if (nodeThatMounts(volume) !== undefined) resolved.paths[name] = pathOfVolume(volume)!;
      else {
        resolved.volumes[name] = { volumeName: volume.metadata.name, accessMode };
        if (isSingleNode(accessMode)) resolved.users.set(key, { task: keyOf(task), node });
      }
      if (known) continue;
      resolved.newVolumes.set(key, volume);
      resolved.bytes += bytesOf(volume);
    }
    return this.#exceededLimit(resolved.keys, space) ?? resolved;
  }

  /**
   * Adds a task's PersistentVolumeClaims and new volumes to the pending transaction, and counts the new
   * volumes against the node's disk space.
   */
  take({ keys, newVolumes, users }: TaskClaims, { allocation, used }: NodeSpace): void {
    for (const key of keys) this.#used.add(key);
    for (const [key, user] of users) this.#users.set(key, user);
    for (const [key, volume] of newVolumes) {
      const bytes = bytesOf(volume);
      this.#newVolumes.set(key, volume);
      allocation.volumes = { ...allocation.volumes, [volume.metadata.name]: bytes };
      used[diskResource] = (used[diskResource] ?? 0) + bytes;
    }
  }

  /**
   * The preconditions for the store transaction that binds the tasks: their PersistentVolumeClaims must be
   * unchanged, and the new PersistentVolumes must not exist yet.
   *
   * The PersistentVolumeClaims must stay first in this list. A failed transaction returns the current value
   * of each key in list order, and the retry code picks out the PersistentVolumeClaims by position.
   */
  get compares(): Compare[] {
    return [
      ...[...this.#used].map((key) => ({
        key: storeKey(names.PersistentVolumeClaim, key),
        modRevision: this.#snapshots.of(key).revision,
      })),
      ...[...this.#newVolumes.values()].map(({ metadata }) => ({
        key: storeKey(names.PersistentVolume, metadata.name),
        modRevision: 0,
      })),
    ];
  }

  get operations(): Operation[] {
    // Rewriting a claim changes its revision, so a concurrent bind of the same claim fails and sees this one.
    const rewrites = [...this.#users.keys()].map((key) =>
      putOf(names.PersistentVolumeClaim, key, this.#snapshots.of(key).claim!),
    );
    const provisions = [...this.#newVolumes].flatMap(([key, volume]): Operation[] => {
      const claim = this.#snapshots.of(key).claim!;
      const bound = { ...claim, spec: { ...claim.spec, volumeName: volume.metadata.name } };
      return [
        putOf(names.PersistentVolumeClaim, key, bound),
        putOf(names.PersistentVolume, volume.metadata.name, volume),
      ];
    });
    return [...rewrites, ...provisions];
  }

  async learn(current: readonly (KeyValue | undefined)[]): Promise<void> {
    await Promise.all([...this.#used].map((key, index) => this.#snapshots.learn(key, current[index])));
  }

  /** Returns why the claim's access mode excludes another user on the node, or undefined if it does not. */
  #conflict(
    claim: PersistentVolumeClaim,
    volume: PersistentVolume,
    { node, space }: { node: string; space: NodeSpace },
  ): string | undefined {
    const mode = accessModeOf(claim);
    if (!isSingleNode(mode)) return undefined;
    const key = keyOf(claim);
    const planned = this.#users.get(key);
    const { cache } = this.#snapshots.backend;
    const isMultiNode = nodeThatMounts(volume) === undefined;
    const users = isMultiNode
      ? volumeUsers(cache, claim.metadata.namespace ?? '', volume.metadata.name)
      : Object.entries(space.allocation.tasks).flatMap(([task, { claims = [] }]) =>
          claims.includes(key) ? [{ task, node }] : [],
        );
    if (planned) users.push(planned);
    if (mode === 'ReadWriteOncePod' && users[0])
      return `is ReadWriteOncePod and already in use by task ${users[0].task}`;
    // A data task only reads, so it keeps the volume on its node but does not exclude a task there.
    if (isMultiNode) users.push(...dataTaskUsers(cache, volume.metadata.name));
    const other = users.find((user) => user.node !== node);
    return other && `is ${mode} and in use on node ${other.node} by task ${other.task}`;
  }

  /** Returns which of the node's volume limits the claims would exceed, or undefined if none. */
  #exceededLimit(keys: readonly string[], { allocation, volumeLimits = [] }: NodeSpace): string | undefined {
    const limit = volumeLimits.find(({ type, count }) => {
      const hasType = (key: string): boolean => {
        const { volume } = this.#snapshots.of(key);
        return volume !== undefined && volumeTypeOf(volume) === type;
      };
      if (!keys.some(hasType)) return false;
      const used = new Set(
        Object.values(allocation.tasks).flatMap(({ claims = [] }) => claims.filter(hasType)),
      );
      const added = keys.filter((key) => hasType(key) && !used.has(key));
      return added.length > 0 && used.size + added.length > count;
    });
    return limit && `the node is at its limit of ${limit.count} for ${limit.type} volumes`;
  }

  #make(
    claim: PersistentVolumeClaim,
    { node, space }: { node: string; space: NodeSpace },
  ): PersistentVolume | string {
    const { volumeName, storageClassName = '', accessModes } = claim.spec;
    const { cache, clock, random } = this.#snapshots.backend;
    if (volumeName !== undefined) return `is waiting for volume ${volumeName}`;
    const more = unsupportedClaimReason(claim);
    if (more !== undefined) return more;
    const found = cache.kind(names.StorageClass).get(storageClassName);
    const storageClass = found?.parse<StorageClass>();
    if (isExternalProvisioner(storageClass?.provisioner))
      return `has no volume yet; its external provisioner ${storageClass?.provisioner} must create one first`;
    if (storageClass?.provisioner !== localProvisioner)
      return `has no volume, and StorageClass ${JSON.stringify(storageClassName)} does not provision volumes; create a PersistentVolume for the claim, or use a StorageClass with the provisioner ${localProvisioner}`;
    if (accessModes.some((mode) => mode === 'ReadWriteMany' || mode === 'ReadOnlyMany'))
      return 'requests a multi-node access mode, which local volumes do not support';
    if (space.volumeDirectory === undefined)
      return `cannot be provisioned on node ${node}, which has no volume directory for persistent volumes (its status.volumeDirectory is not set)`;
    if (encryptsVolumes(storageClass) && !canEncrypt(space))
      return `must be encrypted, but ${cannotEncryptMessage(node)}`;
    const volume = localVolume(claim, storageClass, { node, directory: space.volumeDirectory });
    stampObject(volume, { nowMs: clock.now(), random });
    return volume;
  }
}

/**
 * Returns the reason why a task cannot use the PersistentVolumeClaim on the node, or undefined if it can. The
 * caller puts the claim's name in front of the reason.
 */
function claimProblem(
  { metadata }: PersistentVolumeClaim,
  volume: PersistentVolume,
  { node, space }: { node: string; space: NodeSpace },
): string | undefined {
  if (metadata.deletionTimestamp !== undefined) return 'is being deleted';
  if (volume.spec.claimRef?.uid !== metadata.uid) return `is waiting for volume ${volume.metadata.name}`;
  const reach = reachOf(volume);
  const unmet = unmetCondition(reach, { name: node, labels: space.labels, volumeTypes: space.volumeTypes });
  if (unmet === 'node') return `is on node ${reach.node}`;
  const bound = `is bound to volume ${volume.metadata.name}`;
  if (unmet === 'affinity') return `${bound}, whose nodeAffinity excludes the node`;
  return unmet && `${bound} of type ${volumeTypeOf(volume)}, which the node cannot mount`;
}

function putOf(
  kind: Parameters<typeof encodeObject>[0] & Parameters<typeof storeKey>[0],
  key: string,
  object: PersistentVolume | PersistentVolumeClaim,
): Operation {
  return { type: 'put', key: storeKey(kind, key), value: encodeObject(kind, object) };
}
