import { expect, test } from 'vitest';
import { canarySharesOf, shareText, weighted } from '../../../controllers/ingress/canary-shares.ts';
import type { Server } from '../../../controllers/ingress/routes.ts';
import { service } from './objects.ts';

const server: Server = { address: '10.0.0.1', port: 80, protocol: 'http' };
const serversOf = (names: readonly string[]) => new Map(names.map((name) => [name, server]));
const tasks = (job: string, count: number) =>
  Array.from({ length: count }, (_, index) => `${job}-${index}-7`);

/** Returns how many of 1000 requests go to the tasks with an index up to and including `last`. */
function shareOfCanaries(names: string[], last: number, percent: number): number {
  const servers = weighted(serversOf(names), [{ tasks: 'web', first: 0, last, percent }]);
  const sum = (all: Server[]): number => all.reduce((total, { weight = 1 }) => total + weight, 0);
  const canaries = [...servers].filter(([name]) => Number(name.split('-')[1]) <= last);
  return Math.round((1000 * sum(canaries.map(([, each]) => each))) / sum([...servers.values()]));
}

test.each([
  [3, 0, 5],
  [2, 0, 50],
  [100, 0, 1],
  [1000, 0, 1],
  [11, 9, 1],
  [51, 49, 2],
  [4, 2, 99],
  [3, 0, 0],
  [3, 0, 100],
])('of %i tasks, the canaries up to index %i get %i %% of the requests', (count, last, percent) => {
  expect(Math.abs(shareOfCanaries(tasks('web', count), last, percent) - 10 * percent)).toBeLessThanOrEqual(5);
});

test('weights stay equal if all tasks or no tasks are canaries', () => {
  for (const names of [['web-0-1'], ['web-1-0', 'web-2-0']])
    expect(weighted(serversOf(names), [{ tasks: 'web', first: 0, last: 0, percent: 5 }])).toEqual(
      serversOf(names),
    );
});

test('the annotation holds one share per job, and invalid entries are ignored', () => {
  const shares = [
    { tasks: 'web', first: 0, last: 1, percent: 5 },
    { tasks: 'web-next', first: 2, last: 2, percent: 0 },
  ];
  const text = [...shares.map(shareText), 'x', 'web:0-0=101', 'web:0-0=5 weight 9'].join(',');
  const web = service('web');
  web.metadata.annotations = { 'gantry.dev/canary-traffic': text };
  expect(canarySharesOf(web)).toEqual(shares);
  const servers = weighted(serversOf(['web-0-1', 'web-2-0', 'web-next-2-0', 'db']), shares);
  expect([...servers.values()].map(({ weight }) => weight)).toEqual([27, 256, 0, 256]);
});
