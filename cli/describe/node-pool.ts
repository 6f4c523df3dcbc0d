/** A node pool as an outline: what it has and is to have, and where each of its machines is. */
import { wantedNodes } from '../../api/kinds/autoscaling/pool-size.ts';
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
    ...line('Nodes', `${status.nodes} of ${wantedNodes(pool)} wanted, ${status.ready} ready`),
    ...line('Allowed', `${spec.min} to ${spec.max}, ${spec.warm} of them warm`),
    ...line('Reason', status.reason),
    ...line('Each has', amounts({ cpu, memory, ...resources })),
    ...line('Node labels', wordsOf(labels)),
    ...line('Node taints', taints.map(({ key, effect }) => `${key}:${effect}`).join(', ') || undefined),
    ...line('Fetched by', providerOf(spec.provision)),
    ...line('Returned by', providerOf(spec.release)),
    ...line('Idle after', spec.idleAfter),
    ...line('Next try', status.retryTime),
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

function wordsOf(map: Readonly<Record<string, string>>): string | undefined {
  const words = Object.entries(map).map(([key, value]) => `${key}=${value}`);
  return words.join(', ') || undefined;
}

function providerOf({ command, webhook }: NodePool['spec']['provision']): string | undefined {
  return (
    webhook?.url ??
    command?.map((word) => (/^[\w./:=-]+$/.test(word) ? word : JSON.stringify(word))).join(' ')
  );
}
