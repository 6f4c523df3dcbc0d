import { describe, expect, it } from 'vitest';
import { Profile } from '../../../scheduler/core/profile.ts';
import { scheduleTask } from '../../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { whyGangPending } from '../../../scheduler/what-if/gang-why.ts';
import { WhatIfCluster } from '../../../scheduler/what-if/what-if-cluster.ts';
import { nodeOf, taskOf } from '../core-cluster.ts';

const node = (name: string) => nodeOf(name, { allocatable: { cpu: '2', memory: '4Gi', pods: '10' } });
const ranks = (count: number) =>
  Array.from({ length: count }, (_, index) =>
    taskOf(`r-${index}`, { job: 'r', gang: { minMember: count }, requests: { cpu: '2' } }),
  );

describe('why a gang is pending', () => {
  it('reports how many members fit, and the changes that would fit the whole gang', () => {
    const members = ranks(4);
    const there = taskOf('other', { job: 'other', nodeName: 'n2', requests: { cpu: '1' } });
    const cluster = { nodes: [node('n1'), node('n2'), node('n3')], tasks: [there] };
    const why = whyGangPending(cluster, members[0]!, members);
    if (why.fits) throw new Error('it should not fit');
    expect(why.explanation.message).toContain('the gang needs 4 tasks scheduled together, but 2 fit');
    expect(why.counterfactuals.map(({ text }) => text)).toEqual([
      "if the gang's minMember were 2",
      'if 2 more nodes like n1 were added',
    ]);
  });

  it('reports that the gang fits when all members do', () => {
    const members = ranks(2);
    expect(whyGangPending({ nodes: [node('n1'), node('n2')], tasks: [] }, members[1]!, members)).toEqual({
      fits: true,
      node: 'n2',
    });
  });
});

it("a bound task is ranked as if it were unbound, and the top node is the scheduler's choice", () => {
  const bound = taskOf('a', { nodeName: 'n2', requests: { cpu: '2' } });
  const nodes = [node('n1'), node('n2'), nodeOf('n3', { cordoned: true })];
  const cluster = new WhatIfCluster(nodes, [bound]);
  const ranked = cluster.rank(bound);
  expect(ranked.map((one) => one.node)).toEqual(['n1', 'n2']);
  const empty = new WhatIfCluster(nodes, []).snapshot;
  const asked = schedulingTask(taskOf('a', { requests: { cpu: '2' } }));
  expect(ranked[0]).toMatchObject({ node: scheduleTask(new Profile(), empty, asked).node });
  expect(ranked[0]?.scores.map(({ plugin }) => plugin)).toContain('BestFit');
  expect(cluster.snapshot.resource('cpu')?.free[1]).toBe(0);
});
