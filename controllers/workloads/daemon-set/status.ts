/** Computes the status of a DaemonSet from its pods and the cluster's nodes. Pure functions. */

import { nodeFit } from '../../../api/kinds/jobs/node-fit.ts';
import { tolerates } from '../../../api/kinds/nodes/node-match.ts';
import { taints } from '../../../api/kinds/nodes/taints.ts';
import type { DaemonSet, Node } from '../../../api/kinds/resources.ts';
import { targetNodeOf } from '../job/node-fit.ts';
import type { TaskFacts } from '../job/task-facts.ts';
import { revisionLabel } from '../kubernetes/job-of.ts';

export interface Observed {
  facts: readonly TaskFacts[];
  nodes: readonly Node[];
  /** The revision hash of the current pod template. */
  hash: string | undefined;
}

export function daemonSetStatus(
  { metadata, spec, status }: DaemonSet,
  { facts, nodes, hash }: Observed,
): DaemonSet['status'] {
  const fitOf = nodeFit(spec.template.spec);
  // As in Kubernetes, an unreachable node does not count, so that `kubectl rollout status` does not wait for it.
  const isUnreachable = (node: Node): boolean =>
    (node.spec.taints ?? []).some(
      (taint) =>
        taint.key === taints.unreachable &&
        taint.effect === 'NoSchedule' &&
        !tolerates(spec.template.spec.tolerations ?? [], taint),
    );
  const wanted = new Set(
    nodes
      .filter((node) => fitOf(node) === 'wanted' && !isUnreachable(node))
      .map((node) => node.metadata.name),
  );
  const pods = oldestPodOfEachNode(facts);
  const wantedWith = (counts: (fact: TaskFacts) => boolean): number =>
    [...pods].filter(([node, fact]) => wanted.has(node) && counts(fact)).length;
  const { generation } = metadata;
  const numberAvailable = wantedWith(({ available }) => available);
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    desiredNumberScheduled: wanted.size,
    currentNumberScheduled: wantedWith(() => true),
    numberMisscheduled: [...pods.keys()].filter((node) => !wanted.has(node)).length,
    numberReady: wantedWith(({ ready }) => ready),
    updatedNumberScheduled: wantedWith(({ task }) => task.metadata.labels?.[revisionLabel] === hash),
    numberAvailable,
    numberUnavailable: wanted.size - numberAvailable,
    ...(status.collisionCount === undefined ? {} : { collisionCount: status.collisionCount }),
  };
}

/** As in Kubernetes, a node with a surge pod or a terminating pod counts in the state of its oldest pod. */
function oldestPodOfEachNode(facts: readonly TaskFacts[]): Map<string, TaskFacts> {
  const pods = new Map<string, TaskFacts>();
  for (const fact of facts.filter(({ over }) => !over)) {
    const node = targetNodeOf(fact.task);
    if (node !== undefined && fact.attempt < (pods.get(node)?.attempt ?? Number.POSITIVE_INFINITY))
      pods.set(node, fact);
  }
  return pods;
}
