/**
 * Restricts a task to the nodes that can mount the volumes of its PersistentVolumeClaims. If a claim is still
 * unbound, the task needs a node with enough disk space. The API server provisions the volume on that node
 * when it binds the task. The volume of an external provisioner takes no disk space that Gantry accounts for.
 * This corresponds to two kube-scheduler plugins: VolumeBinding for WaitForFirstConsumer volumes, and the
 * ReadWriteOncePod check of VolumeRestrictions.
 */

import { matchesNodeTerms } from '../../../api/kinds/nodes/node-match.ts';
import { sharedVolumeType } from '../../../api/kinds/storage/shared-storage.ts';
import {
  type MountingNode,
  missingVolumeType,
  unmetCondition,
} from '../../../api/kinds/storage/volume-access.ts';
import type { NodeSelectorTerm } from '../../../api/kinds/tasks/task-affinity.ts';
import { foreignClaimProblem } from '../../../api/kinds/tasks/task-claims.ts';
import { referenceOf } from '../../../api/kinds/tasks/volume-references.ts';
import { matchesLabels } from '../../../api/meta/label-selector.ts';
import { splitKey } from '../../../api/meta/object-meta.ts';
import { feasible, type Plugin, type Rejection } from '../plugin.ts';
import type { ClaimState } from '../snapshot/claim-table.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { ResourceColumns, Snapshot } from '../snapshot/snapshot.ts';

interface FilterState {
  /** The reason why one of the task's PersistentVolumeClaims currently cannot be used on any node. */
  problem: string | undefined;
  /** The state of each of the task's PersistentVolumeClaims, with the claim's name. */
  claims: readonly (ClaimState & { claim: string })[];
  /** The types of the task's own volumes that the node must support. */
  inlineTypes: readonly string[];
  /** The nodes on which external provisioners may create the volumes of the task's claims. */
  topologies: readonly { terms: readonly NodeSelectorTerm[]; claim: string }[];
  /** Whether any of the task's PersistentVolumeClaims needs a new local volume. */
  needsProvisioning: boolean;
  bytes: number;
  /**
   * The task's own ephemeral-storage request. It does not include the disk space that the task's new volumes
   * need.
   */
  requested: number;
  disk: ResourceColumns | undefined;
}

/**
 * The resource that the size of a local volume counts against. Local volumes are on the same disk as the
 * tasks' ephemeral storage.
 */
export const diskResource = 'ephemeral-storage';

export const volumeBinding = {
  name: 'VolumeBinding',

  preFilter: stateOf,

  filter(state, snapshot, { column, mark }) {
    for (let slot = 0; slot < snapshot.size; slot++)
      if (column[slot] === feasible && rejectionOf(state, snapshot, slot)) column[slot] = mark;
  },

  admits: (state, snapshot, slot) => rejectionOf(state, snapshot, slot) === undefined,

  cleared: (state) => ({ ...state, bytes: 0, requested: 0 }),

  explain: (state, snapshot, slot) => [rejectionOf(state, snapshot, slot) ?? { reason: '' }],

  relax: (_task, snapshot, { claims = [], ephemeralClaims = [] }) =>
    claims
      .filter((key) => !ephemeralClaims.includes(splitKey(key).name))
      .map((key) => ({
        kind: 'claim',
        text: `if it did not use ${described(key, snapshot)}`,
        change: ({ volumes = [] }) => ({
          volumes: volumes.filter(
            (volume) => referenceOf(volume, 'PersistentVolumeClaim')?.name !== splitKey(key).name,
          ),
        }),
      })),

  hint(event, task, snapshot) {
    const state = stateOf(task, snapshot);
    if (!state || rejectionOf(state, snapshot, event.slot) === undefined) return true;
    // Retry if a released task has freed a single-node volume, even on a node that this task cannot use.
    const isFree = ({ isExclusive, usedOn }: ClaimState): boolean => !!isExclusive && usedOn === undefined;
    return event.type === 'TaskReleased' && state.claims.some(isFree);
  },
} satisfies Plugin<FilterState>;

function stateOf(task: SchedulingTask, snapshot: Snapshot): FilterState | undefined {
  const { claims = [], volumeTypes: inlineTypes = [], ephemeralClaims = [], requests } = task;
  if (claims.length + inlineTypes.length === 0) return undefined;
  const states = claims.map((key) => {
    const state = { claim: splitKey(key).name, ...snapshot.claim(key) };
    const isForeign = ephemeralClaims.includes(state.claim) && state.owner !== task.uid;
    return isForeign ? { problem: foreignClaimProblem, ...state } : state;
  });
  const [bad] = states.filter(({ problem }) => problem !== undefined);
  return {
    problem: bad && `PersistentVolumeClaim "${bad.claim}" ${bad.problem}`,
    claims: states,
    inlineTypes,
    topologies: states.flatMap(({ claim, topologies: terms }) => (terms ? [{ claim, terms }] : [])),
    needsProvisioning: states.some((state) => state.bytes !== undefined),
    bytes: bytesToProvision(task, snapshot),
    requested: requests[diskResource] ?? 0,
    disk: snapshot.resource(diskResource),
  };
}

/** Returns the disk space needed on the task's node for volumes that have not been provisioned yet. */
export function bytesToProvision({ claims = [] }: SchedulingTask, snapshot: Snapshot): number {
  return claims.reduce((sum, key) => sum + (snapshot.claim(key).bytes ?? 0), 0);
}

function rejectionOf(
  { problem, claims, inlineTypes, topologies, needsProvisioning, bytes, requested, disk }: FilterState,
  snapshot: Snapshot,
  slot: number,
): Rejection | undefined {
  const { names, labels, provisionsVolumes, volumeTypes } = snapshot;
  if (problem !== undefined) return { reason: `excluded (${problem})` };
  const node = { name: names[slot] ?? '', labels: labels[slot], volumeTypes: volumeTypes[slot] };
  for (const claim of claims) {
    const reason = claimRejection(claim, node);
    if (reason !== undefined) return { reason };
  }
  const missingType = missingVolumeType(inlineTypes, node);
  if (missingType !== undefined) return { reason: `without support for ${missingType} volumes` };
  const unmatched = unmatchedClaim(claims, node);
  if (unmatched !== undefined)
    return { reason: `without an available PersistentVolume for PersistentVolumeClaim "${unmatched}"` };
  const outside = topologies.find(({ terms }) => !matchesNodeTerms(terms, names[slot] ?? '', labels[slot]));
  if (outside) return { reason: `outside the allowedTopologies of PersistentVolumeClaim "${outside.claim}"` };
  const full = claims.find(({ nodesWithRoom }) =>
    nodesWithRoom?.every((nodes) => !matchesLabels(nodes, labels[slot])),
  );
  if (full) return { reason: `without enough CSIStorageCapacity for PersistentVolumeClaim "${full.claim}"` };
  const limit = exceededLimit(claims, snapshot, slot);
  if (limit) return { reason: `at the limit of ${limit.count} for ${limit.type} volumes` };
  if (!needsProvisioning) return undefined;
  if (provisionsVolumes[slot] !== 1)
    return { reason: 'without a volume directory for local volumes (rootless nodes have none)' };
  const missing = requested + bytes - Math.max(0, disk?.free[slot] ?? 0);
  if (missing <= 0) return undefined;
  const allocatable = disk?.allocatable[slot] ?? 0;
  return {
    reason: `insufficient ${diskResource} for volumes`,
    shortage: { resource: diskResource, missing, requested: requested + bytes, allocatable },
  };
}

/** Returns a limit on the node's number of volumes that the claims would exceed. */
function exceededLimit(claims: readonly ClaimState[], snapshot: Snapshot, slot: number) {
  return snapshot.volumeLimits[slot]?.find(({ type, count }) => {
    const wanted = claims.filter(({ volumeType }) => volumeType === type);
    if (wanted.length === 0) return false;
    const used = snapshot.claimsOn(slot, type);
    const added = wanted.filter(({ usedKey = '' }) => !used.includes(usedKey));
    return added.length > 0 && used.length + added.length > count;
  });
}

function claimRejection(state: FilterState['claims'][number], node: MountingNode): string | undefined {
  const { claim, volumeType, usedOn = node.name } = state;
  switch (unmetCondition(state, node)) {
    case 'node':
      return `without the volume of PersistentVolumeClaim "${claim}"`;
    case 'affinity':
      return `outside the node affinity of the volume of PersistentVolumeClaim "${claim}"`;
    case 'volumeType':
      if (volumeType === sharedVolumeType)
        return `without Ceph, which PersistentVolumeClaim "${claim}" needs (run 'gantry storage install' there)`;
      return `without support for ${volumeType} volumes, which PersistentVolumeClaim "${claim}" needs`;
    default:
      return usedOn === node.name
        ? undefined
        : `excluded (PersistentVolumeClaim "${claim}" is ReadWriteOnce and in use on ${usedOn})`;
  }
}

/** Gives each unbound claim an existing volume of its own on the node. Returns the first claim that gets none. */
function unmatchedClaim(claims: FilterState['claims'], node: MountingNode): string | undefined {
  const taken: string[] = [];
  for (const { claim, candidates } of claims) {
    if (!candidates) continue;
    const volume = candidates.find((each) => !taken.includes(each.name) && !unmetCondition(each, node));
    if (!volume) return claim;
    taken.push(volume.name);
  }
  return undefined;
}

function described(key: string, snapshot: Snapshot): string {
  const { node } = snapshot.claim(key);
  return `PersistentVolumeClaim "${splitKey(key).name}"${node === undefined ? '' : `, whose volume is on ${node}`}`;
}
