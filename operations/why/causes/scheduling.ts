/** Finds why no node runs a task, from what the scheduler has recorded on it. Pure functions. */

import { Node, PersistentVolumeClaim, type Task } from '../../../api/kinds/resources.ts';
import { claimNamesOf } from '../../../api/kinds/tasks/task-references.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { type Cause, type Finding, labelsText } from './finding.ts';
import { missingObject } from './references.ts';
import { templateRemedies } from './remedies.ts';
import { claimCause, nodeOfClaim } from './storage.ts';

export function examineUnscheduled(task: Task, graph: ObjectGraph): Finding {
  const { metadata, status } = task;
  if (!status.pending) return {};
  for (const name of claimNamesOf(task)) {
    const cause = missingObject(task, { kind: PersistentVolumeClaim, name, field: /\/claimName$/ }, graph);
    if (cause) return { cause };
    const claim = graph.get(PersistentVolumeClaim, task, name);
    if (claim && claim.status.phase !== 'Bound' && claimCause(claim, graph)) return { next: claim };
    const node = claim && nodeOfClaim(claim, graph);
    if (node && (node.spec.unschedulable || graph.health(node)?.state === 'Unavailable'))
      return {
        next: node,
        context: `task ${metadata.name} needs the node that has the data of claim ${name}`,
      };
  }
  const { reason, message, nodes } = status.pending;
  const advice = adviceFor(task, nodes?.rejected.map(({ filter }) => filter) ?? [], graph);
  const text = [`task ${metadata.name} is not scheduled: ${message}`, advice.message ?? []].flat();
  return {
    cause: { reason, ...advice, message: text.join('; ') },
    next: onlyNodeIfUnusable(task, graph),
    context: `task ${metadata.name} can run on only one node`,
  };
}

/** Returns the one node that the task's nodeSelector matches, if that node accepts no tasks. */
function onlyNodeIfUnusable(task: Task, graph: ObjectGraph): Node | undefined {
  const selector = Object.entries(task.spec.nodeSelector ?? {});
  const isOut = task.status.pending?.nodes?.rejected.some(({ filter }) =>
    ['NodeUnschedulable', 'NodeReady'].includes(filter),
  );
  if (selector.length === 0 || !isOut) return undefined;
  const [node, other] = graph
    .list(Node, task)
    .filter(({ metadata }) => selector.every(([key, value]) => metadata.labels?.[key] === value));
  return node && !other && (node.spec.unschedulable || graph.health(node)?.state === 'Unavailable')
    ? node
    : undefined;
}

function adviceFor(task: Task, filters: readonly string[], graph: ObjectGraph): Partial<Cause> {
  const { nodeSelector = {} } = task.spec;
  if (filters.includes('NodePorts')) return hostPortAdvice(task, graph);
  if (filters.includes('NodeRuntime'))
    return {
      message: `its RuntimeClass ${task.spec.runtimeClassName} needs ${task.spec.runtimeHandler}; install that runtime on a node with the oci driver, and restart the node's agent; if it is installed, the agent's log says why it is not available`,
      inspect: {
        description: 'List the runtime handlers of the nodes',
        command:
          "gantry get nodes -o 'custom-columns=NAME:.metadata.name,HANDLERS:.status.runtimeHandlers[*].name'",
      },
    };
  if (filters.includes('NodeFeatures'))
    return {
      message:
        "only agents of version 0.3.0 or later enforce its spec.resources; finish the upgrade of the nodes with 'gantry upgrade'",
      inspect: { description: "List the versions of the nodes' agents", command: 'gantry get nodes' },
    };
  if (filters.join() === 'NodeAffinity' && Object.keys(nodeSelector).length > 0)
    return {
      message: `its nodeSelector is ${labelsText(nodeSelector)}`,
      inspect: { description: 'List the labels of the nodes', command: 'gantry get nodes --show-labels' },
    };
  if (filters.includes('NodeUnschedulable') || filters.includes('NodeReady'))
    return {
      inspect: { description: 'Find the nodes that are cordoned or not ready', command: 'gantry get nodes' },
    };
  return {};
}

export function hostPortAdvice(task: Task, graph: ObjectGraph): Cause {
  const { hostNetwork = true, containers } = task.spec;
  const reason = 'HostPortConflict';
  if (!hostNetwork || containers.some(({ ports = [] }) => ports.some(({ hostPort }) => hostPort)))
    return {
      reason,
      message: `a hostPort must be free on the node; ${hostNetwork ? 'remove it, and set hostNetwork: false' : 'choose another, or remove it and use a Service'}`,
    };
  return {
    reason,
    message: "tasks share the node's ports unless they set hostNetwork: false",
    fix: templateRemedies(task, graph)?.patch('Give each task its own network', {
      template: { spec: { hostNetwork: false } },
    }),
  };
}
