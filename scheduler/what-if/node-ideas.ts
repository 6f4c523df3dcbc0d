/**
 * Suggests cluster changes that could help a pending task: uncordoning, repairing or adding a node, and
 * waiting for a job or reservation to finish.
 */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { hostnameLabel } from '../../api/kinds/names.ts';
import type { Node, Task } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { counted } from '../../lib/plural.ts';
import { stateTaintPrefix } from '../core/plugins/taint-toleration.ts';
import type { Idea } from './counterfactual.ts';
import { reservationIdeas } from './reservation-ideas.ts';
import type { WhatIfCluster } from './what-if-cluster.ts';

export function nodeIdeas(cluster: WhatIfCluster, task: Task): Idea[] {
  return [
    ...cluster.nodes.filter(({ spec }) => spec.unschedulable).map(uncordoned),
    ...cluster.nodes.filter(({ status }) => !isConditionTrue(status.conditions, 'Ready')).map(ready),
    ...reservationIdeas(cluster, task),
    ...jobEndings(cluster, task),
    ...oneOfEachShape(cluster.nodes).map(added),
  ];
}

function uncordoned(node: Node): Idea {
  return {
    kind: 'uncordon',
    text: `if node ${node.metadata.name} were uncordoned`,
    assumption: { nodes: [{ ...node, spec: { ...node.spec, unschedulable: false } }] },
  };
}

function ready(node: Node): Idea {
  return {
    kind: 'nodeReady',
    text: `if node ${node.metadata.name} were Ready`,
    assumption: {
      nodes: [
        { ...healthyCopy(node), spec: { ...healthyCopy(node).spec, unschedulable: node.spec.unschedulable } },
      ],
    },
  };
}

/** Returns a healthy copy of the node: Ready, uncordoned and without node condition taints. */
function healthyCopy({ spec, status, ...node }: Node): Node {
  return {
    ...node,
    spec: {
      ...spec,
      unschedulable: false,
      taints: (spec.taints ?? []).filter(({ key }) => !key.startsWith(stateTaintPrefix)),
    },
    status: { ...status, conditions: [{ type: 'Ready', status: 'True' }] },
  };
}

function added(node: Node): Idea {
  return {
    kind: 'nodeAdded',
    text: `if one more node like ${node.metadata.name} were added`,
    assumption: { nodes: [oneMoreLike(node)] },
  };
}

/**
 * Returns a new, healthy Node with the same capacity and labels as `node`. `number` goes into the new Node's
 * name, so that several copies have distinct names.
 */
export function oneMoreLike(node: Node, number = 1): Node {
  const name = `${node.metadata.name}-more${number === 1 ? '' : `-${number}`}`;
  const labels = { ...node.metadata.labels, [hostnameLabel]: name };
  return { ...healthyCopy(node), metadata: { name, labels } };
}

/** Returns one node, the first by name, for each distinct combination of capacity, labels and taints. */
function oneOfEachShape(nodes: readonly Node[]): Node[] {
  const shapes = new Map<string, Node>();
  for (const node of [...nodes].sort((left, right) => (left.metadata.name < right.metadata.name ? -1 : 1))) {
    const { [hostnameLabel]: _name, ...labels } = node.metadata.labels ?? {};
    const key = JSON.stringify([node.status.allocatable, labels, healthyCopy(node).spec.taints]);
    if (!shapes.has(key)) shapes.set(key, node);
  }
  return [...shapes.values()];
}

/**
 * Lists scenarios of the form "job X finishes and frees its resources", which the caller tests to see whether
 * the pending task would then fit. There is one scenario for each job that has running tasks, except the
 * pending task's own job. Jobs with fewer tasks come first, because they are the smaller change to the
 * cluster.
 */
function jobEndings({ tasks }: WhatIfCluster, { metadata, spec }: Task): Idea[] {
  const jobs = new Map<string, Task[]>();
  for (const task of tasks) {
    const name = task.spec.job ?? task.metadata.labels?.[jobNameLabel];
    if (name === undefined || (name === spec.job && task.metadata.namespace === metadata.namespace)) continue;
    const key = `${task.metadata.namespace}/${name}`;
    addToGroup(jobs, key, task);
  }
  return [...jobs]
    .sort(([left, few], [right, many]) => few.length - many.length || (left < right ? -1 : 1))
    .map(([job, ended]) => ({
      kind: 'jobEnds',
      text: `when job ${job} finishes (${counted(ended.length, 'task')})`,
      assumption: { ended },
    }));
}
