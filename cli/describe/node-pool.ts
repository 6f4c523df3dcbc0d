/** Describes a NodePool: its current and desired size, and the phase of each of its machines. */
import { desiredNodeCount } from '../../api/kinds/autoscaling/pool-size.ts';
import type { Machine, NodePool } from '../../api/kinds/resources.ts';
import { age } from '../../lib/terminal/age.ts';
import { conditionEntries } from './conditions.ts';
import { metadataEntries } from './generic.ts';
import { type Entry, line } from './outline.ts';
import { amounts } from './task.ts';

export function describeNodePool(pool: NodePool, nowMs: number): Entry[] {
  const { spec, status } = pool;
  const { labels, taints, cpu, memory, resources } = spec.template;
  return [
    ...metadataEntries(pool, nowMs),
    ...line('Nodes', `${status.nodes} of ${desiredNodeCount(pool)} desired, ${status.ready} ready`),
    ...line('Allowed', `${spec.min} to ${spec.max} nodes, including ${spec.warm} kept idle for future tasks`),
    ...line('Reason', status.reason),
    ...line('Node resources', amounts({ cpu, memory, ...resources })),
    ...line('Node labels', formatPairs(labels)),
    ...line('Node taints', taints.map(({ key, effect }) => `${key}:${effect}`).join(', ') || undefined),
    ...line('Provisioned by', providerOf(spec.provision)),
    ...line('Deprovisioned by', providerOf(spec.release)),
    ...line('Idle after', spec.idleAfter),
    ...line('Next retry', status.retryTime),
    { key: 'Machines', rows: machineRows(status.machines ?? [], nowMs) },
    ...conditionEntries(status.conditions, nowMs),
  ];
}

export function machineRows(machines: readonly Machine[], nowMs: number): string[][] {
  if (machines.length === 0) return [['<none>']];
  const rows = machines.map(({ id, phase, since, node = '', message = '' }) => [
    id,
    phase,
    age(since, nowMs),
    node,
    message,
  ]);
  return [['MACHINE', 'PHASE', 'SINCE', 'NODE', 'MESSAGE'], ...rows];
}

function formatPairs(map: Readonly<Record<string, string>>): string | undefined {
  const words = Object.entries(map).map(([key, value]) => `${key}=${value}`);
  return words.join(', ') || undefined;
}

function providerOf({ command, webhook }: NodePool['spec']['provision']): string | undefined {
  return (
    webhook?.url ??
    command?.map((word) => (/^[\w./:=-]+$/.test(word) ? word : JSON.stringify(word))).join(' ')
  );
}
