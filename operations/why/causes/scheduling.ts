/** Finds why no node runs a task, from what the scheduler has recorded on it. Pure functions. */
import { PersistentVolumeClaim, type Task } from '../../../api/kinds/resources.ts';
import { claimSourceOf } from '../../../api/kinds/tasks/task-claims.ts';
import { formatAmount, resourceAmounts } from '../../../api/meta/quantity.ts';
import type { Remedy } from '../diagnosis.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { type Cause, type Finding, labelsText } from './finding.ts';
import { missingObject } from './references.ts';
import { templateRemedies } from './remedies.ts';
import { claimCause, nodeOfClaim } from './storage.ts';

export function claimNamesOf(task: Task): string[] {
  return (task.spec.volumes ?? []).flatMap((volume) => claimSourceOf(task, volume)?.claimName ?? []);
}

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
  const text = [
    `task ${metadata.name} is not scheduled: ${message.replace(/\.$/, '')}`,
    advice.message ?? [],
  ].flat();
  return { cause: { reason, ...advice, message: text.join('; ') } };
}

function adviceFor(task: Task, filters: readonly string[], graph: ObjectGraph): Partial<Cause> {
  const { nodeSelector = {} } = task.spec;
  if (filters.includes('NodePorts')) return hostPortAdvice(task, graph);
  if (filters.includes('NodeResourcesFit')) return { fix: smallerRequests(task, graph) };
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
      message: 'only one task on each node can use a hostPort; remove it, and set hostNetwork: false',
    };
  return {
    reason,
    message: "tasks share the node's ports unless they set hostNetwork: false",
    fix: templateRemedies(task, graph)?.patch('Give each task its own network', {
      template: { spec: { hostNetwork: false } },
    }),
  };
}

function smallerRequests(task: Task, graph: ObjectGraph): Remedy | undefined {
  const { closest } = task.status.pending ?? {};
  const [container, ...others] = [...task.spec.containers, ...(task.spec.initContainers ?? [])];
  if (!closest || others.length > 0 || task.spec.gang) return undefined;
  const requests = resourceAmounts(container?.resources.requests);
  const free = Object.entries(resourceAmounts(closest.short)).map(([name, short]) => {
    const step = name === 'memory' ? 2 ** 20 : 1;
    return { name, amount: Math.floor(((requests[name] ?? 0) - short) / step) * step };
  });
  if (free.length === 0 || free.some(({ name, amount }) => amount <= 0 || !['cpu', 'memory'].includes(name)))
    return undefined;
  const amounts = free.map(({ name, amount }) => `${name}=${formatAmount(name, amount)}`).join();
  return templateRemedies(task, graph)?.run(
    `Request at most what is free on node ${closest.node}`,
    'set resources',
    '--requests',
    amounts,
  );
}
