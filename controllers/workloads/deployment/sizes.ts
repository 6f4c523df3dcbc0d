/**
 * Decides the size of each of a Deployment's ReplicaSets, with the results that Kubernetes gives. Each function
 * returns one step. The watch events for the resized ReplicaSets trigger the next. Pure functions.
 */
import type { Deployment, ReplicaSet } from '../../../api/kinds/resources.ts';
import { resolveCount } from '../../../lib/percent.ts';
import { sumBy } from '../../../lib/sum.ts';

/** The Deployment's `spec.replicas` at the time when it last scaled the ReplicaSet. */
export const desiredReplicasAnnotation = 'deployment.kubernetes.io/desired-replicas';
/** The Deployment's `spec.replicas` plus maxSurge, at the time when it last scaled the ReplicaSet. */
export const maxReplicasAnnotation = 'deployment.kubernetes.io/max-replicas';

export interface ReplicaSets {
  /** The ReplicaSet with the Deployment's template, unless it has not been created yet. */
  current: ReplicaSet | undefined;
  /** The ReplicaSets with other templates, oldest first. */
  old: readonly ReplicaSet[];
}

/** The ReplicaSets to write, with their new `spec.replicas`. */
export type Sizes = readonly (readonly [ReplicaSet, number])[];

/** Resolves maxSurge and maxUnavailable to pod counts. Both are zero for the strategy Recreate. */
export function limitsOf({ spec: { replicas, strategy } }: Deployment): {
  surge: number;
  unavailable: number;
} {
  if (strategy.type !== 'RollingUpdate') return { surge: 0, unavailable: 0 };
  const surge = resolveCount(strategy.rollingUpdate?.maxSurge ?? 0, replicas, 'up');
  const unavailable = resolveCount(strategy.rollingUpdate?.maxUnavailable ?? 0, replicas, 'down');
  return { surge, unavailable: Math.min(replicas, surge + unavailable === 0 ? 1 : unavailable) };
}

export function sizeAnnotations(deployment: Deployment): Record<string, string> {
  const { replicas } = deployment.spec;
  return {
    [desiredReplicasAnnotation]: String(replicas),
    [maxReplicasAnnotation]: String(replicas + limitsOf(deployment).surge),
  };
}

export const allOf = ({ current, old }: ReplicaSets): ReplicaSet[] =>
  current ? [...old, current] : [...old];

const sizeOf = ({ spec }: ReplicaSet): number => spec.replicas;
const isActive = (set: ReplicaSet): boolean => sizeOf(set) > 0;
/** Capped at `spec.replicas`, because after a scale-down the status still counts the pods about to be deleted. */
const availableIn = ({ spec, status }: ReplicaSet): number =>
  Math.min(spec.replicas, status.availableReplicas ?? 0);

function numberIn({ metadata }: ReplicaSet, annotation: string): number | undefined {
  const text = metadata.annotations?.[annotation] ?? '';
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}

/** Returns whether `spec.replicas` has changed since the Deployment last scaled its ReplicaSets. */
export function isRescaled({ spec: { replicas } }: Deployment, sets: ReplicaSets): boolean {
  return allOf(sets).some(
    (set) => isActive(set) && (numberIn(set, desiredReplicasAnnotation) ?? replicas) !== replicas,
  );
}

/** Scales the ReplicaSets to the Deployment's size, without advancing a rollout. */
export function scale(deployment: Deployment, sets: ReplicaSets, byAge: readonly ReplicaSet[]): Sizes {
  const { replicas, strategy } = deployment.spec;
  const { current, old } = sets;
  const active = byAge.filter(isActive);
  if (active.length <= 1) {
    const only = active[0] ?? current ?? old.at(-1);
    return only && (isActive(only) || replicas > 0) ? [[only, replicas]] : [];
  }
  const isSaturated =
    current !== undefined &&
    [
      numberIn(current, desiredReplicasAnnotation),
      sizeOf(current),
      current.status.availableReplicas ?? 0,
    ].every((count) => count === replicas);
  if (isSaturated) return old.filter(isActive).map((set) => [set, 0]);
  return strategy.type === 'RollingUpdate' ? scaleProportionally(deployment, active) : keepSizes(active);
}

const keepSizes = (sets: readonly ReplicaSet[]): Sizes => sets.map((set) => [set, sizeOf(set)]);

/**
 * Distributes a change of size over the ReplicaSets of an unfinished rollout, in proportion to their sizes, so
 * that a broken revision does not get all new pods. The largest ReplicaSet gets the remainder. Among equals,
 * the newest grows first and the oldest shrinks first.
 */
function scaleProportionally(deployment: Deployment, active: readonly ReplicaSet[]): Sizes {
  const { replicas } = deployment.spec;
  const allowed = replicas === 0 ? 0 : replicas + limitsOf(deployment).surge;
  const change = allowed - sumBy(active, sizeOf);
  const ordered = (change > 0 ? [...active].reverse() : [...active]).sort(
    (left, right) => sizeOf(right) - sizeOf(left),
  );
  let remaining = change;
  const sizes = ordered.map((set): [ReplicaSet, number] => {
    const before = numberIn(set, maxReplicasAnnotation) || deployment.status.replicas;
    const share = before ? Math.round((sizeOf(set) * allowed) / before) - sizeOf(set) : 0;
    const taken = remaining === 0 ? 0 : change > 0 ? Math.min(share, remaining) : Math.max(share, remaining);
    remaining -= taken;
    return [set, sizeOf(set) + taken];
  });
  return sizes.map(([set, size], at) => [set, at === 0 ? Math.max(0, size + remaining) : size]);
}

/** Returns how many pods must stay available. In a queue, maxUnavailable applies to the admitted pods. */
function fewestAvailable(deployment: Deployment, admitted: number): number {
  const replicas = Math.min(deployment.spec.replicas, admitted);
  const { unavailable } = limitsOf({ ...deployment, spec: { ...deployment.spec, replicas } });
  return Math.max(0, replicas - Math.max(unavailable, Math.min(1, limitsOf(deployment).unavailable)));
}

/** Returns the size that the current ReplicaSet may grow to, even if that ReplicaSet does not exist yet. */
export function grownSize(deployment: Deployment, sets: ReplicaSets): number {
  const { replicas, strategy } = deployment.spec;
  if (strategy.type === 'Recreate') return replicas;
  // Count `status.replicas` too, because a ReplicaSet that was just scaled down still has its pods.
  const used = sumBy(allOf(sets), (set) => Math.max(sizeOf(set), set.status.replicas));
  const free = replicas + limitsOf(deployment).surge - used;
  return Math.min(replicas, (sets.current?.spec.replicas ?? 0) + Math.max(0, free));
}

/**
 * Advances a rolling update. It grows the current ReplicaSet as far as maxSurge allows. If it cannot, it
 * shrinks the old ones as far as maxUnavailable allows, and removes unavailable pods first. `admitted` is the
 * number of pods that the Deployment's queue allows.
 */
export function rollForward(
  deployment: Deployment,
  { current, old }: ReplicaSets & { current: ReplicaSet },
  admitted: number,
): Sizes {
  const grown = grownSize(deployment, { current, old });
  if (grown !== sizeOf(current)) return [[current, grown]];
  const fewest = fewestAvailable(deployment, admitted);
  let removable = sumBy(old, sizeOf) + availableIn(current) - fewest;
  if (removable <= 0) return [];
  const healed = old.map((set): [ReplicaSet, number] => {
    const removed = Math.min(removable, sizeOf(set) - availableIn(set));
    removable -= removed;
    return [set, sizeOf(set) - removed];
  });
  let spare = Math.max(0, sumBy([...old, current], availableIn) - fewest);
  return healed.flatMap(([set, size]): Sizes => {
    const removed = Math.min(size, spare);
    spare -= removed;
    return size - removed === sizeOf(set) ? [] : [[set, size - removed]];
  });
}

/**
 * Scales toward a step of a staged release: `replicas` pods in the current ReplicaSet and the rest in the stable one,
 * within maxSurge and maxUnavailable. Unchanged sizes are returned too, to keep their annotations up to date.
 */
export function rollToStage(
  deployment: Deployment,
  sets: ReplicaSets,
  {
    stable,
    replicas,
    keepsStable,
    admitted,
  }: { stable: ReplicaSet; replicas: number; keepsStable: boolean; admitted: number },
): Sizes {
  const total = deployment.spec.replicas;
  const targets = new Map([
    [sets.current, replicas],
    [stable, Math.max(total - replicas, keepsStable ? Math.min(1, total) : 0)],
  ]);
  const all = allOf(sets).reverse();
  let free =
    total + limitsOf(deployment).surge - sumBy(all, (set) => Math.max(sizeOf(set), set.status.replicas));
  let spare = sumBy(all, availableIn) - fewestAvailable(deployment, admitted);
  return all.flatMap((set): Sizes => {
    const target = targets.get(set) ?? 0;
    if (target === 0 && !isActive(set)) return [];
    if (target >= sizeOf(set)) {
      const added = Math.min(target - sizeOf(set), Math.max(0, free));
      free -= added;
      return [[set, sizeOf(set) + added]];
    }
    const size = Math.max(target, availableIn(set) - Math.max(0, spare));
    spare -= Math.max(0, availableIn(set) - size);
    return [[set, size]];
  });
}
