/** Describes a Node: its system information, its capacity, and the resources allocated to each task. */

import { healthOf, isProblem } from '../../api/kinds/health/health.ts';
import type { Node } from '../../api/kinds/nodes/node.ts';
import { sumAllocatedResources } from '../../api/kinds/reservations/allocated-resources.ts';
import { expectedNodeUsage, schedulableCapacity } from '../../api/kinds/scheduling/reclaimed-resources.ts';
import type { Task } from '../../api/kinds/tasks/task.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { taskLimits, taskRequests } from '../../api/kinds/tasks/task-request.ts';
import {
  formatAmount,
  type ResourceAmounts,
  resourceAmounts,
  resourceList,
  sumAmounts,
} from '../../api/meta/quantity.ts';
import { age } from '../../lib/terminal/age.ts';
import { conditionEntries } from './conditions.ts';
import { metadataEntries } from './generic.ts';
import { type Entry, line, section } from './outline.ts';
import { amounts } from './task.ts';

export function describeNode(node: Node, tasks: readonly Task[], nowMs: number): Entry[] {
  const { spec, status } = node;
  const taintTexts = (spec.taints ?? []).map(
    ({ key, value, effect }) => `${key}${value ? `=${value}` : ''}:${effect}`,
  );
  const { nodeInfo } = status;
  return [
    ...metadataEntries(node, nowMs),
    ...line('Schedulable', spec.unschedulable ? 'no (cordoned)' : 'yes'),
    { key: 'Taints', value: taintTexts.length === 0 ? '<none>' : taintTexts },
    { key: 'Addresses', value: (status.addresses ?? []).map(({ type, address }) => `${type} ${address}`) },
    ...line('Agent', nodeInfo?.kubeletVersion),
    ...line('Runtime', nodeInfo?.containerRuntimeVersion),
    ...line(
      'System',
      nodeInfo && `${nodeInfo.osImage}, kernel ${nodeInfo.kernelVersion}, ${nodeInfo.architecture}`,
    ),
    ...conditionEntries(status.conditions, nowMs),
    ...line('Capacity', amounts(status.capacity)),
    ...line('Allocatable', amounts(status.allocatable)),
    ...allocatedEntries(node, tasks.filter(holdsResources)),
    ...taskEntries(tasks.filter(holdsResources), nowMs),
  ];
}

/** Returns whether the task still holds resources. A finished task has released them. */
function holdsResources({ status }: Task): boolean {
  return !isTerminal(status.phase);
}

function allocatedEntries({ status }: Node, tasks: readonly Task[]): Entry[] {
  const requested = sumAllocatedResources(tasks);
  const limited = sumAmounts(tasks.map(({ spec }) => taskLimits(spec)));
  const allocatable = { ...resourceAmounts(status.allocatable), ...schedulableCapacity(status) };
  const expected: ResourceAmounts = status.reclaimable ? expectedNodeUsage(requested, status) : {};
  const names = Object.keys(allocatable).filter((name) => name !== 'pods');
  const rows = names.map((name) => [
    name,
    share(name, requested[name] ?? 0, allocatable[name] ?? 0),
    !name.startsWith('lent ') ? share(name, limited[name] ?? 0, allocatable[name] ?? 0) : '',
    ...(name in expected ? [share(name, expected[name] ?? 0, allocatable[name] ?? 0)] : []),
  ]);
  const pods = allocatable['pods'];
  const count = pods === undefined ? [] : [['tasks', `${tasks.length} (${percent(tasks.length, pods)})`, '']];
  const header = ['RESOURCE', 'REQUESTS', 'LIMITS', ...(status.reclaimable ? ['FORECAST'] : [])];
  return [{ key: 'Allocated', rows: [header, ...rows, ...count] }];
}

function share(name: string, amount: number, of: number): string {
  return `${formatAmount(name, amount)} (${percent(amount, of)})`;
}

function percent(amount: number, of: number): string {
  return of === 0 ? '0%' : `${Math.floor((100 * amount) / of)}%`;
}

function taskEntries(tasks: readonly Task[], nowMs: number): Entry[] {
  if (tasks.length === 0) return section('Tasks', []);
  const rows = tasks.map((task) => {
    const { metadata, spec, status } = task;
    const health = healthOf(task, { nowMs });
    const { pods: _one, ...total } = taskRequests(spec);
    const requests = amounts(resourceList(total)) ?? '';
    return [
      metadata.namespace ?? '',
      metadata.name,
      isProblem(health) ? `${status.phase} (${health?.reason})` : status.phase,
      spec.lent ? `${requests} (reclaimed)` : requests,
      age(metadata.creationTimestamp, nowMs),
    ];
  });
  return [{ key: 'Tasks', rows: [['NAMESPACE', 'NAME', 'PHASE', 'REQUESTS', 'AGE'], ...rows] }];
}
