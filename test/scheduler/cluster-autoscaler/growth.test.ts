/** Which machines are fetched for tasks that wait: what the scheduler's core would place on them, at the least cost. */
import { describe, expect, it } from 'vitest';
import { PoolCell, poolOf, workOf } from './pools.ts';

const many = (count: number, name: string, words = {}) =>
  Array.from({ length: count }, (_, at) => workOf(`${name}${at}`, words));

describe('a pool grows', () => {
  it('by as many machines as the waiting tasks fill', () => {
    const cell = new PoolCell(poolOf('big'));
    cell.wait(...many(9, 't'));
    expect(cell.wanted()).toEqual({ big: 3 });
  });

  it('not for tasks that fit on what is there, nor twice for those whose machine is on its way', () => {
    const cell = new PoolCell(poolOf('big'));
    cell.addNode('big');
    cell.wait(...many(5, 't'));
    expect(cell.wanted()).toEqual({ big: 2 });
    expect(cell.wanted(10_000)).toEqual({ big: 2 });
    cell.wait(...many(3, 'more'));
    expect(cell.wanted(10_000)).toEqual({ big: 2 });
    cell.wait(...many(1, 'one-more'));
    expect(cell.wanted(10_000)).toEqual({ big: 3 });
  });

  it('never beyond its max', () => {
    const cell = new PoolCell(poolOf('big', { max: 2 }));
    cell.wait(...many(40, 't'));
    const { decisions, served, unserved } = cell.look();
    expect(decisions.get('big')?.wanted).toBe(2);
    expect(served.size).toBe(8);
    expect(unserved.size).toBe(32);
  });

  it('to its min, and by its warm machines, without anybody waiting', () => {
    const cell = new PoolCell(poolOf('big', { min: 2 }), poolOf('reserve', { warm: 3 }));
    expect(cell.wanted()).toEqual({ big: 2, reserve: 3 });
    expect(cell.wanted(10_000)).toEqual({ big: 2, reserve: 3 });
  });

  it('where it costs least for all that wait', () => {
    const small = poolOf('small', { cpu: 4, cost: 4 });
    const large = poolOf('large', { cpu: 16, cost: 14 });
    const cell = new PoolCell(small, large);
    cell.wait(...many(18, 't'));
    expect(cell.wanted()).toEqual({ small: 1, large: 1 });
  });

  it('in one larger machine rather than in two', () => {
    const cell = new PoolCell(poolOf('a', { cpu: 16, cost: 16 }), poolOf('b', { cpu: 20, cost: 20 }));
    cell.wait(...many(17, 't'));
    expect(cell.wanted()).toEqual({ a: 0, b: 1 });
  });

  it('where tasks may go: selectors, taints and sizes', () => {
    const taints = [{ key: 'gpu', effect: 'NoSchedule' as const }];
    const cell = new PoolCell(
      poolOf('cheap', { cost: 0.1, taints }),
      poolOf('tiny', { cost: 0.1, cpu: 1 }),
      poolOf('dear', { cost: 5, labels: { disk: 'ssd' } }),
    );
    cell.wait(workOf('t', { requests: { cpu: '2' } }), workOf('s', { nodeSelector: { disk: 'ssd' } }));
    expect(cell.wanted()).toEqual({ cheap: 0, tiny: 0, dear: 1 });
  });

  it('for a whole gang, or not at all', () => {
    const gang = { job: 'mpi', gang: { minMember: 6 }, requests: { cpu: '3' } };
    const cell = new PoolCell(poolOf('big', { max: 5 }));
    cell.addNode('big');
    cell.wait(...many(6, 'm', gang));
    const { decisions, unserved } = cell.look();
    expect(decisions.get('big')?.wanted).toBe(1);
    expect([...unserved.values()][0]).toMatch(/the gang needs 6 tasks scheduled together/);
    cell.pools[0]!.max = 6;
    expect(cell.wanted()).toEqual({ big: 6 });
  });

  it('within one zone for a gang that must stay together, where it is cheaper', () => {
    const zone = (name: string) => ({ 'topology.kubernetes.io/zone': name });
    const gang = {
      job: 'mpi',
      gang: { minMember: 4, topologyKey: 'topology.kubernetes.io/zone' },
      requests: { cpu: '3' },
    };
    const cell = new PoolCell(
      poolOf('a', { labels: zone('a'), cost: 1, max: 3 }),
      poolOf('b', { labels: zone('b'), cost: 3 }),
      poolOf('c', { labels: zone('c'), cost: 2 }),
    );
    cell.wait(...many(4, 'm', gang));
    expect(cell.wanted()).toEqual({ a: 0, b: 0, c: 4 });
  });

  it('in each zone for tasks that are spread, and by a machine each for those that keep apart', () => {
    const zone = (name: string) => ({ 'topology.kubernetes.io/zone': name });
    const labels = { app: 'web' };
    const labelSelector = { matchLabels: labels };
    const spread = {
      labels,
      topologySpreadConstraints: [
        {
          maxSkew: 1,
          topologyKey: 'topology.kubernetes.io/zone',
          whenUnsatisfiable: 'DoNotSchedule' as const,
          labelSelector,
        },
      ],
    };
    const cell = new PoolCell(
      ...['a', 'b', 'c'].map((name, at) => poolOf(name, { labels: zone(name), cost: at + 1 })),
    );
    cell.wait(...many(24, 'web', spread));
    expect(cell.wanted()).toEqual({ a: 2, b: 2, c: 2 });

    const apart = {
      labels,
      affinity: {
        podAntiAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: [
            { topologyKey: 'kubernetes.io/hostname', labelSelector },
          ],
        },
      },
    };
    const other = new PoolCell(poolOf('big'));
    other.wait(...many(30, 'web', apart));
    expect(other.wanted()).toEqual({ big: 30 });
  });

  it('not for what no machine of any pool would take, and says why', () => {
    const cell = new PoolCell(poolOf('big'));
    cell.wait(workOf('huge', { requests: { cpu: '5' } }), workOf('t'));
    const { decisions, unserved } = cell.look();
    expect(decisions.get('big')?.wanted).toBe(1);
    expect([...unserved.keys()]).toEqual(['uid-of-huge']);
  });

  it('not again and again for a task that the real machines turned out too small for', () => {
    const cell = new PoolCell(poolOf('big'));
    cell.wait(workOf('t', { requests: { cpu: '4' } }));
    expect(cell.wanted()).toEqual({ big: 1 });
    cell.addNode('big', 'big-0', { allocatable: { cpu: '3800m', memory: '7Gi', pods: '110' } });
    expect(cell.wanted(10_000)).toEqual({ big: 1 });
  });

  it('elsewhere when its machines never arrive, and tries again later', () => {
    const cell = new PoolCell(poolOf('cheap'), poolOf('dear', { cost: 9 }));
    cell.wait(workOf('t'));
    expect(cell.wanted()).toEqual({ cheap: 1, dear: 0 });
    expect(cell.wanted(299_000)).toEqual({ cheap: 1, dear: 0 });
    expect(cell.wanted(2_000)).toEqual({ cheap: 0, dear: 1 });
    cell.addNode('dear');
    cell.run(workOf('t'), 'dear-0');
    cell.wait(...many(4, 'u'));
    expect(cell.wanted(10_000)).toEqual({ cheap: 0, dear: 2 });
    cell.addNode('dear');
    for (const task of many(4, 'u')) cell.run(task, 'dear-1');
    cell.wait(...many(4, 'v'));
    expect(cell.wanted(300_000)).toEqual({ cheap: 1, dear: 2 });
  });

  it('elsewhere at once when its provider says that it has none', () => {
    const cell = new PoolCell(poolOf('cheap'), poolOf('dear', { cost: 9 }));
    cell.wait(workOf('t'));
    expect(cell.wanted()).toEqual({ cheap: 1, dear: 0 });
    cell.pools[0]!.outage = 'out of stock';
    expect(cell.wanted(1_000)).toEqual({ cheap: 0, dear: 1 });
  });

  it('from the only pool there is, also after its provider has failed or its machine never came', () => {
    const cell = new PoolCell(poolOf('only'));
    cell.wait(workOf('t'));
    expect(cell.wanted()).toEqual({ only: 1 });
    cell.pools[0]!.outage = 'out of stock';
    expect(cell.wanted(1_000)).toEqual({ only: 1 });
    expect(cell.look(1_000).decisions.get('only')).toEqual({ wanted: 1, leaving: [] });
    expect(cell.wanted(301_000)).toEqual({ only: 1 });
    cell.waiting.clear();
    expect(cell.wanted(301_000)).toEqual({ only: 0 });
  });

  it('from a failing pool for those alone whom no other serves', () => {
    const cell = new PoolCell(poolOf('large', { cpu: 16, min: 1 }), poolOf('small', { cost: 9 }));
    cell.wait(workOf('huge', { requests: { cpu: '8' } }));
    expect(cell.wanted()).toEqual({ large: 1, small: 0 });
    cell.pools[0]!.outage = 'out of stock';
    expect(cell.wanted(1_000)).toEqual({ large: 1, small: 0 });
    cell.wait(workOf('t'));
    expect([...cell.look(1_000).served]).toEqual([
      ['uid-of-t', 'small'],
      ['uid-of-huge', 'large'],
    ]);
  });

  it('from the cheapest pool again as soon as one of its machines has come', () => {
    const cell = new PoolCell(poolOf('cheap', { min: 1 }), poolOf('dear', { cost: 9 }));
    cell.look();
    expect(cell.wanted(301_000)).toEqual({ cheap: 1, dear: 0 });
    cell.addNode('cheap');
    cell.wait(...many(8, 't'));
    expect(cell.wanted(10_000)).toEqual({ cheap: 2, dear: 0 });
  });
});
