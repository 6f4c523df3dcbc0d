/** Computes the status of a DaemonSet from its pods and the cluster's nodes. Pure functions. */
import type { DaemonSet, Node } from '../../api/kinds/resources.ts';
import { nodeFit, targetNodeOf } from '../job/node-fit.ts';
import type { TaskFacts } from '../job/task-facts.ts';
import { revisionLabel } from '../workloads/job-of.ts';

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
  const wanted = new Set(nodes.filter((node) => fitOf(node) === 'wanted').map((node) => node.metadata.name));
  const nodesWith = (counts: (fact: TaskFacts) => boolean): string[] => [
    ...new Set(
      facts.filter((fact) => fact.live && counts(fact)).flatMap(({ task }) => targetNodeOf(task) ?? []),
    ),
  ];
  const wantedWith = (counts: (fact: TaskFacts) => boolean): number =>
    nodesWith(counts).filter((node) => wanted.has(node)).length;
  const { generation } = metadata;
  const numberAvailable = wantedWith(({ available }) => available);
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    desiredNumberScheduled: wanted.size,
    currentNumberScheduled: wantedWith(() => true),
    numberMisscheduled: nodesWith(() => true).filter((node) => !wanted.has(node)).length,
    numberReady: wantedWith(({ ready }) => ready),
    updatedNumberScheduled: wantedWith(({ task }) => task.metadata.labels?.[revisionLabel] === hash),
    numberAvailable,
    numberUnavailable: wanted.size - numberAvailable,
    ...(status.collisionCount === undefined ? {} : { collisionCount: status.collisionCount }),
  };
}
