/**
 * Tracks the PersistentVolumeClaims that tasks mount, and the nodes that hold their volumes. This data is
 * part of the scheduler's in-memory table of nodes.
 *
 * Invariant: an unbound claim is tied to a node as soon as the scheduler places a task that uses the claim on
 * that node. The API server provisions the volume there when it binds the task. The scheduler counts the
 * volume's disk space as allocated even before it sees the new volume.
 */

import { storedReference } from '../../../api/kinds/names.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../../api/kinds/resources.ts';
import { holdProblem } from '../../../api/kinds/storage/claim-hold.ts';
import {
  dataSourceOf,
  isUnpopulated,
  populatedCondition,
  populationProblem,
  waitsForConsumerReason,
} from '../../../api/kinds/storage/data-source.ts';
import { encryptedVolumeType, encryptsVolumes } from '../../../api/kinds/storage/encrypted-volume.ts';
import { isSharedVolume, replicasAnnotation } from '../../../api/kinds/storage/shared-storage.ts';
import {
  accessModeOf,
  isSingleNode,
  reachOf,
  topologyTermsOf,
  type VolumeReach,
  volumeTypeOf,
} from '../../../api/kinds/storage/volume-access.ts';
import { isAvailable, matchingVolumes, storageAmount } from '../../../api/kinds/storage/volume-matching.ts';
import {
  isBuiltInProvisioner,
  isExternalProvisioner,
  isProvisioned,
  localProvisioner,
  nodeOfVolume,
  selectedNodeOf,
  unsupportedClaimReason,
} from '../../../api/kinds/storage/volume-names.ts';
import type { NodeSelectorTerm } from '../../../api/kinds/tasks/task-affinity.ts';
import { csiVolumeType } from '../../../api/kinds/tasks/volume-types/csi.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import type { Requirement } from '../../../api/meta/label-selector.ts';
import { controllerOf, keyOf } from '../../../api/meta/object-meta.ts';
import { StorageCapacity } from './storage-capacity.ts';

/**
 * The constraints that a PersistentVolumeClaim puts on scheduling. Two values with the same constraints must
 * serialize to the same JSON, because the JSON is part of a cache key.
 */
export interface ClaimState extends VolumeReach {
  /** Whether several nodes can mount the volume, but only one at a time. */
  isExclusive?: true;
  /** For an exclusive volume, the node whose tasks currently use it. */
  usedOn?: string;
  /** The nodes that hold replicas of a shared volume, separated by commas. */
  replicas?: string;
  /**
   * The claim's key, set if tasks already use its volume. On a node where the volume is already attached,
   * another task that uses it does not count towards the node's volume limit.
   */
  usedKey?: string;
  /** The existing volumes that could be bound to the claim, best first. The node must be able to mount one. */
  candidates?: (VolumeReach & { name: string })[];
  /** The UID of the task that owns the claim, which is set for the claim of an ephemeral volume. */
  owner?: string;
  /** The disk space, in bytes, needed to provision a volume for the claim. */
  bytes?: number;
  /** The `allowedTopologies` of an external provisioner's class. The node must match one of them. */
  topologies?: NodeSelectorTerm[];
  /** The selectors of the nodes on which a CSI driver has room for the volume. The node must match one of them. */
  nodesWithRoom?: Requirement[][];
  /**
   * The reason why no task can currently use the PersistentVolumeClaim. In messages, this text follows the
   * claim's name, so it is a phrase such as `is being deleted`.
   */
  problem?: string;
}

/** Allocates disk space on a node, or releases it if `bytes` is negative. */
export type ChargeDisk = (node: string, bytes: number) => void;

interface Use {
  /** The node of the first task, where an unbound claim gets its volume. */
  node: string;
  claimUid: string | undefined;
  /** The number of tasks on each node. */
  tasks: Map<string, number>;
  /**
   * The disk space, in bytes, that is counted against the node for the claim's volume. This amount is counted
   * only until the scheduler receives the PersistentVolume object.
   */
  bytes: number;
}

export class ClaimTable {
  readonly capacity = new StorageCapacity();
  readonly #charge: ChargeDisk;
  readonly #claims = new Map<string, PersistentVolumeClaim>();
  readonly #volumes = new Map<string, PersistentVolume>();
  /**
   * The volumes, indexed by the `namespace/name` and the UID of their PersistentVolumeClaim. The name alone
   * is not enough. A retained volume still refers to its deleted claim, and a new claim can reuse that
   * claim's name.
   */
  readonly #bound = new Map<string, PersistentVolume>();
  readonly #available = new Map<string, PersistentVolume>();
  readonly #classes = new Map<string, StorageClass>();
  /**
   * The PersistentVolumeClaims that placed tasks mount, keyed by `namespace/name`. Each value records the
   * node on which the PersistentVolumeClaim is used, and how many tasks use it.
   */
  readonly #uses = new Map<string, Use>();
  /** The keys of `#uses`, by node. */
  readonly #usedOn = new Map<string, Set<string>>();
  /** The node of each data task that mounts a volume, by the volume's name. */
  readonly #dataTaskNodes = new Map<string, string[]>();
  /** The volume types that any node has listed. They distinguish CSI drivers from other external provisioners. */
  readonly #volumeTypes = new Set<string>();

  constructor(charge: ChargeDisk) {
    this.#charge = charge;
  }

  of(key: string): ClaimState {
    const state = this.#placeOf(key);
    const volumeType = state.problem === undefined ? this.#volumeTypeOf(key) : undefined;
    if (!volumeType?.startsWith(csiVolumeType(''))) return state;
    return { ...state, volumeType, ...(this.#uses.has(key) ? { usedKey: key } : {}) };
  }

  /** Returns the type of the claim's volume, or of the volume that a CSI driver will create for it. */
  #volumeTypeOf(key: string): string | undefined {
    const [claim, volume] = [this.#claims.get(key), this.volumeOf(key)];
    if (volume) return volumeTypeOf(volume);
    const type = csiVolumeType((claim && this.#classOf(claim)?.provisioner) ?? '');
    return this.#volumeTypes.has(type) ? type : undefined;
  }

  noteVolumeTypes(types: readonly string[] = []): void {
    for (const type of types) this.#volumeTypes.add(type);
  }

  /** Returns the claims that tasks use on the node, and whose volumes have this type. */
  usedOn(node: string, volumeType: string): string[] {
    return [...(this.#usedOn.get(node) ?? [])].filter((key) => this.#volumeTypeOf(key) === volumeType);
  }

  #placeOf(key: string): ClaimState {
    const claim = this.#claims.get(key);
    if (!claim) return { problem: 'not found' };
    const owner = controllerOf(claim);
    const state = this.#stateOf(key, claim);
    return owner && storedReference(owner).kind === 'Task' ? { ...state, owner: owner.uid } : state;
  }

  #stateOf(key: string, claim: PersistentVolumeClaim): ClaimState {
    const { metadata, spec } = claim;
    if (metadata.deletionTimestamp !== undefined) return { problem: 'is being deleted' };
    const hold = holdProblem(claim);
    if (hold !== undefined) return { problem: hold };
    const use = this.#uses.get(key);
    if (use && spec.accessModes.includes('ReadWriteOncePod'))
      return { problem: 'is ReadWriteOncePod and already in use by another task' };
    const volume = this.volumeOf(key);
    const storageClass = this.#classOf(claim);
    if (this.#waitsForData(claim, volume)) return { problem: populationProblem(claim) };
    const isExternal = isExternalProvisioner(storageClass?.provisioner) || bindsExistingLater(storageClass);
    const selected = spec.volumeName === undefined ? selectedNodeOf(claim) : undefined;
    // Wait until the volume controller has set `spec.volumeName`. The API server refuses to bind the task before that.
    if (volume && isExternal && spec.volumeName === undefined)
      return { problem: 'is being bound to its volume' };
    if (volume)
      return boundState(claim, volume, use?.tasks.keys() ?? this.#dataTaskNodes.get(volume.metadata.name));
    const node = (isExternal ? selected : undefined) ?? use?.node;
    // Only a single-node claim ties later tasks to the node of its first task.
    if (node !== undefined && isSingleNode(accessModeOf(claim))) return { node };
    if (spec.volumeName !== undefined)
      return { problem: 'is waiting to be bound to the volume in spec.volumeName' };
    if (bindsExistingLater(storageClass)) return this.#candidatesFor(claim);
    if (storageClass && isExternal) return externalState(claim, storageClass, this.capacity);
    if (selected !== undefined) return { problem: 'is being provisioned for the task of another scheduler' };
    const more = unsupportedClaimReason(claim);
    if (more !== undefined) return { problem: more };
    if (!storageClass && spec.storageClassName)
      return { problem: `is unbound: StorageClass "${spec.storageClassName}" does not exist` };
    if (storageClass?.provisioner !== localProvisioner)
      return { problem: 'is unbound: no PersistentVolume matches it, and no StorageClass provisions one' };
    if (spec.accessModes.some((mode) => mode === 'ReadWriteMany' || mode === 'ReadOnlyMany'))
      return { problem: 'requests ReadWriteMany or ReadOnlyMany, which local volumes do not support' };
    const bytes = storageAmount(spec.resources.requests);
    return encryptsVolumes(storageClass) ? { bytes, volumeType: encryptedVolumeType } : { bytes };
  }

  #candidatesFor(claim: PersistentVolumeClaim): ClaimState {
    const volumes = matchingVolumes(claim, this.#available.values());
    if (volumes.length === 0) return { problem: 'is unbound, and no available PersistentVolume matches it' };
    return { candidates: volumes.map((volume) => ({ name: volume.metadata.name, ...reachOf(volume) })) };
  }

  /** Returns the volume that is bound to the claim, or that names the claim and is about to be bound. */
  volumeOf(key: string): PersistentVolume | undefined {
    const claim = this.#claims.get(key);
    if (!claim) return undefined;
    const { metadata, spec } = claim;
    if (spec.volumeName === undefined) return this.#bound.get(boundKey(key, metadata.uid));
    const named = this.#volumes.get(spec.volumeName);
    return named?.spec.claimRef?.uid === metadata.uid ? named : undefined;
  }

  claim(key: string): PersistentVolumeClaim | undefined {
    return this.#claims.get(key);
  }

  /** Reports whether the claim still needs a volume that the API server does not create when it binds a task. */
  isProvisionedExternally(key: string): boolean {
    const claim = this.#claims.get(key);
    return (
      !!claim &&
      claim.spec.volumeName === undefined &&
      (isExternalProvisioner(this.#classOf(claim)?.provisioner) ||
        bindsExistingLater(this.#classOf(claim)) ||
        dataSourceOf(claim) !== undefined)
    );
  }

  /** Reports whether the claim is waiting for its data source, rather than for the scheduler to choose a node. */
  #waitsForData(claim: PersistentVolumeClaim, volume: PersistentVolume | undefined): boolean {
    if (volume) return isUnpopulated(volume);
    if (!dataSourceOf(claim) || !isBuiltInProvisioner(this.#classOf(claim)?.provisioner)) return false;
    const { reason } = conditionOf(claim.status.conditions, populatedCondition) ?? {};
    return reason !== waitsForConsumerReason || selectedNodeOf(claim) !== undefined;
  }

  #classOf({ spec }: PersistentVolumeClaim): StorageClass | undefined {
    return this.#classes.get(spec.storageClassName ?? '');
  }

  setClaim(claim: PersistentVolumeClaim): void {
    this.#claims.set(keyOf(claim), claim);
  }

  removeClaim(claim: PersistentVolumeClaim): void {
    this.#claims.delete(keyOf(claim));
  }

  setClass(storageClass: StorageClass): void {
    this.#classes.set(storageClass.metadata.name, storageClass);
  }

  removeClass({ metadata }: StorageClass): void {
    this.#classes.delete(metadata.name);
  }

  /** Adds or updates a volume. Returns the key of the claim that it is bound to, or undefined if it is unbound. */
  setVolume(volume: PersistentVolume): string | undefined {
    const before = this.#volumes.get(volume.metadata.name);
    if (before) this.removeVolume(before);
    this.#volumes.set(volume.metadata.name, volume);
    this.#chargeFor(volume, 1);
    if (isAvailable(volume)) this.#available.set(volume.metadata.name, volume);
    const key = claimKeyOf(volume);
    if (key === undefined) return undefined;
    const uid = volume.spec.claimRef?.uid;
    this.#bound.set(boundKey(key, uid), volume);
    const use = this.#uses.get(key);
    if (use && use.claimUid === uid) this.#giveBack(use);
    return key;
  }

  removeVolume(volume: PersistentVolume): string | undefined {
    const { name } = volume.metadata;
    this.#available.delete(name);
    if (this.#volumes.delete(name)) this.#chargeFor(volume, -1);
    const key = claimKeyOf(volume);
    if (key === undefined) return undefined;
    const bound = boundKey(key, volume.spec.claimRef?.uid);
    if (this.#bound.get(bound)?.metadata.name === name) this.#bound.delete(bound);
    return key;
  }

  /** Records that a task using the claim was placed on the node. */
  take(key: string, node: string): void {
    const use = this.#uses.get(key) ?? this.#firstUse(key, node);
    use.tasks.set(node, (use.tasks.get(node) ?? 0) + 1);
    this.#uses.set(key, use);
    this.#usedOn.set(node, (this.#usedOn.get(node) ?? new Set<string>()).add(key));
  }

  /** Records that a task no longer uses the claim, because the task was removed or its placement was rolled back. */
  release(key: string, node: string): void {
    const use = this.#uses.get(key);
    if (!use) return;
    const left = (use.tasks.get(node) ?? 0) - 1;
    if (left > 0) use.tasks.set(node, left);
    else this.#leave(key, node, use);
    if (use.tasks.size > 0) return;
    this.#uses.delete(key);
    this.#giveBack(use);
  }

  addDataTask(volumes: readonly string[], node: string): void {
    for (const name of volumes)
      this.#dataTaskNodes.set(name, [...(this.#dataTaskNodes.get(name) ?? []), node]);
  }

  removeDataTask(volumes: readonly string[], node: string): void {
    for (const name of volumes) {
      const nodes = this.#dataTaskNodes.get(name) ?? [];
      if (nodes.length > 1) nodes.splice(nodes.indexOf(node), 1);
      else this.#dataTaskNodes.delete(name);
    }
  }

  #leave(key: string, node: string, use: Use): void {
    use.tasks.delete(node);
    const keys = this.#usedOn.get(node);
    if (keys?.delete(key) && keys.size === 0) this.#usedOn.delete(node);
  }

  #firstUse(key: string, node: string): Use {
    const { bytes = 0 } = this.of(key);
    if (bytes > 0) this.#charge(node, bytes);
    return { node, claimUid: this.#claims.get(key)?.metadata.uid, tasks: new Map(), bytes };
  }

  #giveBack(use: Use): void {
    if (use.bytes > 0) this.#charge(use.node, -use.bytes);
    use.bytes = 0;
  }

  #chargeFor(volume: PersistentVolume, sign: 1 | -1): void {
    const node = nodeOfVolume(volume);
    const bytes = storageAmount(volume.spec.capacity);
    if (node !== undefined && bytes > 0 && isProvisioned(volume)) this.#charge(node, sign * bytes);
  }
}

function boundState(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  nodes: Iterable<string> = [],
): ClaimState {
  const replicas = isSharedVolume(volume) && claim.metadata.annotations?.[replicasAnnotation];
  const reach = { ...reachOf(volume), ...(replicas ? { replicas } : {}) };
  if (reach.node !== undefined) return reach;
  if (claim.spec.volumeName === undefined) return { problem: 'is being bound to its volume' };
  if (!isSingleNode(accessModeOf(claim))) return reach;
  const [usedOn] = nodes;
  return { ...reach, isExclusive: true, ...(usedOn === undefined ? {} : { usedOn }) };
}

/** Reports whether the class has no provisioner, and binds an existing volume once a node is selected. */
function bindsExistingLater(storageClass: StorageClass | undefined): boolean {
  return (
    storageClass?.volumeBindingMode === 'WaitForFirstConsumer' &&
    storageClass.provisioner.startsWith('kubernetes.io/')
  );
}

function claimKeyOf({ spec: { claimRef } }: PersistentVolume): string | undefined {
  return claimRef?.uid === undefined ? undefined : `${claimRef.namespace}/${claimRef.name}`;
}

function boundKey(claim: string, uid: string | undefined): string {
  return `${claim}/${uid}`;
}

/** Returns the state of a claim for which an external provisioner has not been given a node. */
function externalState(
  { spec }: PersistentVolumeClaim,
  storageClass: StorageClass,
  capacity: StorageCapacity,
): ClaimState {
  const { provisioner, volumeBindingMode } = storageClass;
  const kind = isBuiltInProvisioner(provisioner) ? 'provisioner' : 'external provisioner';
  if (volumeBindingMode === 'Immediate')
    return { problem: `is waiting for the ${kind} ${provisioner} to create its volume` };
  const topologies = topologyTermsOf(storageClass);
  const nodesWithRoom = capacity.nodesWithRoom(storageClass, storageAmount(spec.resources.requests));
  return { ...(topologies ? { topologies } : {}), ...(nodesWithRoom ? { nodesWithRoom } : {}) };
}
