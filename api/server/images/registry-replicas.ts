/**
 * Reads the state of the registry's replicas from the watch cache (design 0080). A replica is a claim and a job of the
 * same name, which runs docker-registry. Replicas know nothing of each other: the API servers copy between them.
 */
import { imageRegistry, replicaNames } from '../../kinds/images/registry-names.ts';
import { jobNameLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import { poolLabel } from '../../kinds/nodes/node-labels.ts';
import type { Node, NodePool, PersistentVolume, PersistentVolumeClaim, Task } from '../../kinds/resources.ts';
import { heldByAnnotation } from '../../kinds/storage/claim-hold.ts';
import { nodeOfVolume } from '../../kinds/storage/volume-names.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export interface Replica {
  name: string;
  claim: PersistentVolumeClaim;
  /** The node that has the volume. Unset while the claim is unbound, and for a volume that any node can mount. */
  node: string | undefined;
  /** The running task. */
  task: Task | undefined;
  /** When the job or its newest unfinished task was created. */
  startedMs: number;
  /**
   * - `member`: counts as one of the copies, even if its task is not running at the moment.
   * - `absent`: its node is down or drained, and may return.
   * - `leaving`: its data is lost, or its claim is being deleted.
   */
  state: 'member' | 'absent' | 'leaving';
}

export const keyOfReplica = (name: string): string => `${imageRegistry.namespace}/${name}`;

/** Returns the members first. New uploads go to the first replica that responds. */
export function replicasOf(cache: WatchCache): Replica[] {
  const tasks = [...cache.kind(names.Task).list({ namespace: imageRegistry.namespace })].flatMap(
    (task) => task.fact(asRegistryTask) ?? [],
  );
  const replicas = replicaNames.flatMap((name): Replica[] => {
    const claim = cache.kind(names.PersistentVolumeClaim).get(keyOfReplica(name))?.fact(asClaim);
    const job = cache.kind(names.Job).get(keyOfReplica(name));
    if (!claim || (claim.metadata.deletionTimestamp && !job)) return [];
    const own = tasks.filter(({ metadata }) => metadata.labels?.[jobNameLabel] === name);
    const task = own.find(({ status }) => status.phase === 'Running');
    const node = cache
      .kind(names.PersistentVolume)
      .get(claim.spec.volumeName ?? '')
      ?.fact(nodeOfLocalVolume);
    const startedMs = Math.max(job?.fact(creationMsOf) ?? 0, ...own.map(creationMsOf));
    return [{ name, claim, node, task, startedMs, state: stateOf(cache, { claim, node, task }) }];
  });
  return [...replicas.filter(isMember), ...replicas.filter((replica) => !isMember(replica))];
}

function stateOf(
  cache: WatchCache,
  { claim, node, task }: Pick<Replica, 'claim' | 'node' | 'task'>,
): Replica['state'] {
  if (claim.status.phase === 'Lost' || claim.metadata.deletionTimestamp) return 'leaving';
  if (node === undefined) return 'member';
  const facts = cache.kind(names.Node).get(node)?.fact(nodeFactsOf);
  const isMoving = claim.metadata.annotations?.[heldByAnnotation] !== undefined;
  return facts?.isReady && (task || isMoving || facts.isSchedulable) ? 'member' : 'absent';
}

export const isMember = ({ state }: Replica): boolean => state === 'member';

export const isBound = ({ claim }: Replica): boolean => claim.spec.volumeName !== undefined;

/** Returns whether the replica's volume outlives any node, so that the images need no second copy. */
export function isOnSharedStorage(replica: Replica): boolean {
  return isMember(replica) && replica.claim.status.phase === 'Bound' && replica.node === undefined;
}

/** Returns whether a node could take another replica. The scheduler chooses the node. */
export function hasSpareNode(cache: WatchCache, replicas: readonly Replica[]): boolean {
  const taken = replicas.flatMap((replica) =>
    isMember(replica) || replica.task ? (replica.node ?? []) : [],
  );
  const avoided = elasticPools(cache);
  for (const cached of cache.kind(names.Node).list()) {
    const { hasVolumes, isReady, isSchedulable, pool } = cached.fact(nodeFactsOf);
    if (hasVolumes && isReady && isSchedulable && !taken.includes(cached.key) && !avoided.includes(pool))
      return true;
  }
  return false;
}

/** Returns the node pools that may shrink to nothing, which a replica's volume would prevent. */
export function elasticPools(cache: WatchCache): string[] {
  return [...cache.kind(names.NodePool).list()].filter((pool) => pool.fact(isElastic)).map(({ key }) => key);
}

/** Returns whether two nodes, ready or not, can hold volumes. The nodes of a local cluster are one `machine`. */
export function hasSeveral(cache: WatchCache, unit: 'node' | 'machine'): boolean {
  const found = new Set<string>();
  for (const cached of cache.kind(names.Node).list()) {
    const { hasVolumes, bootId } = cached.fact(nodeFactsOf);
    if (hasVolumes && found.add((unit === 'machine' && bootId) || cached.key).size > 1) return true;
  }
  return false;
}

function nodeFactsOf(object: AnyObject) {
  const { metadata, spec, status } = object as Node;
  return {
    hasVolumes: Boolean(status.volumeDirectory),
    isReady: isConditionTrue(status.conditions, 'Ready'),
    isSchedulable: !spec.unschedulable && !spec.taints?.some(({ effect }) => effect !== 'PreferNoSchedule'),
    pool: metadata.labels?.[poolLabel] ?? '',
    bootId: status.nodeInfo?.bootID,
  };
}

function asRegistryTask(object: AnyObject): Task | undefined {
  const task = object as Task;
  const isRegistry = replicaNames.includes(task.metadata.labels?.[jobNameLabel] ?? '');
  return isRegistry && !isTerminal(task.status.phase) ? task : undefined;
}

const asClaim = (object: AnyObject): PersistentVolumeClaim => object as PersistentVolumeClaim;
const nodeOfLocalVolume = (object: AnyObject): string | undefined => nodeOfVolume(object as PersistentVolume);
const isElastic = (object: AnyObject): boolean => !(object as NodePool).spec.min;
const creationMsOf = ({ metadata }: Pick<AnyObject, 'metadata'>): number =>
  Date.parse(metadata.creationTimestamp ?? '') || 0;
