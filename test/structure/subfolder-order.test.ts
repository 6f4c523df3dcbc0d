import { describe, expect, it } from 'vitest';
import { imports } from './source-imports.ts';

/**
 * The rooms of a folder, and the files beside them, in the order in which they know each other: each may import
 * those after it. What stands in one line is in no order: neither knows the other.
 */
const orders: Record<string, readonly string[]> = {
  'api/server': [
    'main',
    'server limit-flags',
    'handle-request',
    'aggregation',
    'route backup control-plane',
    'health',
    'upkeep documents computed verbs journal',
    'state-metrics',
    'binding admission apply',
    'call',
    'writes agents',
    'access',
    'watch',
    'answers patch protobuf',
    'http',
    'streams transactions metrics user',
    'sealing',
    'objects',
    'schema',
  ],
  'api/kinds': [
    'registry',
    'resources',
    'policies',
    'workloads foreign gateways limits reservations disruptions',
    'pods jobs probes access services admission',
    'storage',
    'messages',
    'tasks',
    'placement alarms',
    'newer-event',
    'scaling-behavior',
    'scaling-rules',
    'custom nodes event projected-credentials task-identity',
    'define-kind selector-rules shapes formats causes human-duration',
    'names',
    'foreign-names',
  ],
};

describe.each(Object.entries(orders))('the rooms of %s', (folder, order) => {
  const rankOf = new Map(order.flatMap((line, rank) => line.split(' ').map((room) => [room, rank] as const)));
  const roomOf = (file: string) =>
    file
      .slice(folder.length + 1)
      .split('/')[0]!
      .replace(/\.ts$/, '');
  const within = imports.filter(({ from, to }) => [from, to].every((file) => file.startsWith(`${folder}/`)));

  it('all have their place in the order', () => {
    const rooms = new Set(within.flatMap(({ from, to }) => [roomOf(from), roomOf(to)]));
    expect([...rooms].filter((room) => !rankOf.has(room))).toEqual([]);
    expect([...rankOf.keys()].filter((room) => !rooms.has(room))).toEqual([]);
  });

  it('import only what comes after them', () => {
    const wrong = within.filter(({ from, to }) => {
      const [room, other] = [roomOf(from), roomOf(to)];
      return room !== other && rankOf.get(room)! >= rankOf.get(other)!;
    });
    expect(wrong.map(({ from, to }) => `${from} imports ${to}`)).toEqual([]);
  });
});
