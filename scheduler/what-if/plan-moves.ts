/**
 * Finds target nodes for volume moves. It runs the scheduler on a copy of the cluster in which the moving claims
 * have no volumes yet and their tasks are pending. All of a task's constraints therefore apply. Has no side effects.
 */

import type { PersistentVolumeClaim, StorageClass, Task } from '../../api/kinds/resources.ts';
import { encryptedParameter, isEncryptedVolume } from '../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import { usersOf } from '../../api/kinds/storage/move-rules.ts';
import { affinityTo, localProvisioner } from '../../api/kinds/storage/volume-names.ts';
import { claimKeysOf } from '../../api/kinds/tasks/task-references.ts';
import { keyOf, splitKey } from '../../api/meta/object-meta.ts';
import type { StorageObjects } from '../cluster-objects.ts';
import { unbound } from '../placed-task.ts';
import { type PlanInput, planTasks } from './plan-tasks.ts';

export interface WantedMove {
  /** The `namespace/name` of the claims that move together. */
  claims: readonly string[];
  /** The target node, if it is fixed. */
  node?: string | undefined;
  /** The nodes to exclude, unless the target node is fixed. */
  avoid: readonly string[];
  /** Whether the new volumes exist already, and so need no more disk space. */
  hasVolumes?: boolean;
}

export type MovePlacement = { node: string } | { node: undefined; why: string };

type Cluster = PlanInput & { claims: StorageObjects };

/** A name that no real StorageClass can have. */
const className = 'plan/local';
const localClass = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: className },
  provisioner: localProvisioner,
  reclaimPolicy: 'Delete',
  volumeBindingMode: 'WaitForFirstConsumer',
} as StorageClass;
const encryptedClass: StorageClass = {
  ...localClass,
  metadata: { name: 'plan/encrypted' },
  parameters: { [encryptedParameter]: 'true' },
};
/** How many nodes to try when only some of a move's tasks fit on the best one. */
const maxTries = 5;

/** Places the moves in order, each as if those before it had finished. Also returns the cluster after all of them. */
export function planMoves<C extends Cluster>(
  start: C,
  moves: readonly WantedMove[],
): { placements: MovePlacement[]; cluster: C } {
  let cluster = start;
  const placements = moves.map((move) => {
    const placement = placeMove(cluster, move);
    if (placement.node !== undefined) cluster = afterMove(cluster, move, placement.node);
    return placement;
  });
  return { placements, cluster };
}

function placeMove(cluster: Cluster, move: WantedMove, tries = 1): MovePlacement {
  if (move.node !== undefined && !cluster.nodes.some(({ metadata }) => metadata.name === move.node))
    return { node: undefined, why: `node "${move.node}" not found` };
  const users = usersOf(move.claims, cluster.tasks);
  const staying = users.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const copies = (staying.length > 0 ? staying : [placeholder(move)]).map(pendingCopy);
  const planned = planTasks(
    {
      ...cluster,
      preempts: false,
      tasks: cluster.tasks.filter((task) => !users.includes(task)),
      claims: withoutVolumes(cluster.claims, move),
    },
    copies.map((task) => restricted(task, move)),
  );
  const node = planned[0]?.node;
  const other = planned.find((one) => one.node === undefined || one.node !== node);
  if (!other && node !== undefined) return { node };
  if (node !== undefined && move.node === undefined && tries < maxTries)
    return placeMove(cluster, { ...move, avoid: [...move.avoid, node] }, tries + 1);
  const subject = staying.length > 0 ? `task ${other?.task.metadata.name}` : 'the volume';
  const place = move.node === undefined ? 'fits on no other node' : `does not fit on node ${move.node}`;
  const detail = other && 'explanation' in other ? `: ${other.explanation.message}` : ' with the other tasks';
  return { node: undefined, why: `${subject} ${place}${detail}` };
}

/** Returns a placeholder task that mounts the claims, so that claims which no task uses can be placed too. */
function placeholder({ claims }: WantedMove): Task {
  const { namespace } = splitKey(claims[0] ?? '');
  const volumes = claims.map((key, index) => ({
    name: `volume-${index}`,
    persistentVolumeClaim: { claimName: splitKey(key).name },
  }));
  return {
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { namespace, name: 'volume-move', uid: 'volume-move' },
    spec: { containers: [{ name: 'main', resources: {} }], restartPolicy: 'Always', volumes },
    status: { phase: 'Pending' },
  } as Task;
}

function pendingCopy(task: Task): Task {
  const copy = unbound(task);
  const { gang: _gang, schedulingGates: _gates, ...spec } = copy.spec;
  return { ...copy, metadata: { ...task.metadata, uid: `plan/${task.metadata.uid}` }, spec };
}

/** Adds the requirement that the task's node is one that the move allows. */
function restricted(task: Task, { node, avoid }: WantedMove): Task {
  const { affinity } = task.spec;
  const required = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const key = 'metadata.name' as const;
  const field =
    node === undefined
      ? { key, operator: 'NotIn' as const, values: [...avoid] }
      : { key, operator: 'In' as const, values: [node] };
  const nodeSelectorTerms = (required?.nodeSelectorTerms ?? [{}]).map((term) => ({
    ...term,
    matchFields: [...(term.matchFields ?? []), field],
  }));
  const nodeAffinity = {
    ...affinity?.nodeAffinity,
    requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms },
  };
  return { ...task, spec: { ...task.spec, affinity: { ...affinity, nodeAffinity } } };
}

/** Replaces the moving claims with unbound ones. Their old volumes still take up disk space. */
function withoutVolumes({ claims, volumes, classes }: StorageObjects, move: WantedMove): StorageObjects {
  const renewed = ({ metadata, spec, ...claim }: PersistentVolumeClaim): PersistentVolumeClaim => {
    const volume = volumes.find((one) => one.metadata.name === spec.volumeName);
    const storage = String(move.hasVolumes || !volume ? 0 : bytesOf(volume));
    const { accessModes, volumeMode } = spec;
    const storageClassName = volume && isEncryptedVolume(volume) ? encryptedClass.metadata.name : className;
    return {
      ...claim,
      metadata: { ...metadata, uid: `plan/${metadata.uid}`, annotations: {} },
      spec: { accessModes, volumeMode, storageClassName, resources: { requests: { storage } } },
    };
  };
  return {
    claims: claims.map((claim) => (move.claims.includes(keyOf(claim)) ? renewed(claim) : claim)),
    volumes,
    classes: [...classes, localClass, encryptedClass],
  };
}

function afterMove<C extends Cluster>(cluster: C, move: WantedMove, node: string): C {
  const { claims, volumes } = cluster.claims;
  const moved = claims
    .filter((claim) => move.claims.includes(keyOf(claim)))
    .map(({ spec }) => spec.volumeName);
  const isUser = (task: Task): boolean => claimKeysOf(task).some((key) => move.claims.includes(key));
  const onTarget = (task: Task): Task => ({ ...task, spec: { ...task.spec, nodeName: node } });
  return {
    ...cluster,
    tasks: cluster.tasks.map((task) =>
      isUser(task) && !task.metadata.deletionTimestamp ? onTarget(task) : task,
    ),
    claims: {
      ...cluster.claims,
      volumes: volumes.map((volume) => {
        if (!moved.includes(volume.metadata.name)) return volume;
        const capacity = move.hasVolumes ? { storage: '0' } : volume.spec.capacity;
        return { ...volume, spec: { ...volume.spec, capacity, nodeAffinity: affinityTo(node) } };
      }),
    },
  };
}
