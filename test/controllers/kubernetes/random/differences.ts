/** Makes up for differences that docs/reference/kubernetes-differences.md lists, so that a sequence can go on. */
import type { Operation } from './sequence.ts';
import type { Side } from './side.ts';
import { describePod, imageOf, isReady, type Loose } from './snapshot.ts';

/**
 * Of pods that differ only by their template, Gantry removes the highest index first.
 * Kubernetes removes the newest, or any one if they are of a similar age.
 */
export async function scalesDownAmongEquals(side: Side, operation: Operation): Promise<boolean> {
  if (operation.type !== 'change') return false;
  const pods = (await side.list('Pod')).filter(
    ({ metadata }) => metadata.labels.app === 'web' && !metadata.deletionTimestamp,
  );
  const ranks = pods.map((pod) => describePod(pod, 'ReplicaSet').replace(imageOf(pod), ''));
  const isTied = pods.some((pod, at) => imageOf(pod) !== imageOf(pods[ranks.indexOf(ranks[at]!)]));
  const replicas = Number(operation.spec['replicas']);
  return isTied && replicas > 0 && replicas < pods.length;
}

/** Deletes the pods that Gantry deletes by itself, and that Kubernetes waits for forever. */
export async function unblockStatefulSet(side: Side): Promise<void> {
  await replaceBrokenPods(side);
  await removeBrokenSurplus(side);
}

const ordinalOf = (pod: Loose): number => Number(pod.metadata.labels['apps.kubernetes.io/pod-index']);

/**
 * In an ordered scale-down, Kubernetes does not delete an unready pod while one with a
 * lower ordinal is unready too. Delete it as a user would.
 */
async function removeBrokenSurplus(side: Side): Promise<void> {
  const [set] = await side.list('StatefulSet');
  if (set?.spec.podManagementPolicy !== 'OrderedReady') return;
  const pods = (await side.list('Pod')).sort((left, right) => ordinalOf(right) - ordinalOf(left));
  const surplus = pods.filter((pod) => ordinalOf(pod) >= set.spec.replicas);
  const ready = pods.filter((pod) => isReady(pod) && ordinalOf(pod) < set.spec.replicas);
  if (ready.length < set.spec.replicas || pods.some(({ metadata }) => metadata.deletionTimestamp)) return;
  const [last, ...lower] = surplus;
  if (last && !isReady(last) && !lower.every(isReady)) await side.deletePod(last);
}

/**
 * During a rolling update of a StatefulSet, Gantry replaces outdated pods that are not
 * ready. The Kubernetes manual tells users to delete those pods themselves, so do that.
 */
async function replaceBrokenPods(side: Side): Promise<void> {
  const [set] = await side.list('StatefulSet');
  const { type, rollingUpdate } = set?.spec.updateStrategy ?? {};
  if (type !== 'RollingUpdate' || set.status.observedGeneration !== set.metadata.generation) return;
  const isBroken = (pod: Loose) => {
    const ordinal = ordinalOf(pod);
    const isCovered = ordinal >= rollingUpdate.partition && ordinal < set.spec.replicas;
    const isKnownUnready = !isReady(pod) && pod.status.phase !== 'Unknown';
    return isCovered && isKnownUnready && imageOf(pod) !== imageOf(set) && !pod.metadata.deletionTimestamp;
  };
  for (const pod of (await side.list('Pod')).filter(isBroken)) await side.deletePod(pod);
}
