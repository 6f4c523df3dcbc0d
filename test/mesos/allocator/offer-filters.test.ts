import { describe, expect, it } from 'vitest';
import { gpuMilli } from '../../../api/kinds/tasks/devices.ts';
import type { OfferedNode } from '../../../mesos/allocator/offered-resources.ts';
import { AllocatorFixture, amountsOf } from './allocator-fixture.ts';

function nodeWith(size: string, changes: Partial<OfferedNode> = {}): OfferedNode {
  const amounts = amountsOf(size);
  return { total: amounts, free: amounts, ports: [{ begin: 31_000, end: 32_000 }], ...changes };
}

describe('a node', () => {
  it.each([
    ['enough CPU and memory', '0.01/32', true],
    ['enough CPU alone', '0.01/0', true],
    ['enough memory alone', '0/32', true],
    ['too little of both', '0.009/31', false],
  ])('with %s (%s) is offered: %s', (_, size, isOffered) => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f *');
    cluster.allocator.setNode('n', nodeWith(size));
    expect(cluster.offer()).toBe(isOffered ? 'f n' : '');
  });

  it('that has reached its pod limit is not offered', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f *');
    cluster.allocator.setNode('n', nodeWith('4/4096', { free: { ...amountsOf('4/4096'), pods: 0 } }));
    expect(cluster.offer()).toBe('');
  });

  it('with GPUs is offered only to frameworks with the GPU_RESOURCES capability', () => {
    const cluster = new AllocatorFixture();
    const total = { ...amountsOf('4/4096'), [gpuMilli]: 2000 };
    cluster.allocator.setNode('n', nodeWith('4/4096', { total, free: total }));
    cluster.allocator.setFramework('f1', { roles: ['*'] });
    expect(cluster.offer()).toBe('');
    cluster.allocator.setFramework('f2', { roles: ['*'], capabilities: ['GPU_RESOURCES'] });
    expect(cluster.offer()).toBe('f2 n');
  });

  it.each([
    ['east', 'f1 n'],
    [undefined, 'f1 n'],
    ['west', 'f2 n'],
  ])('in region %s, with the master in the east, results in the offer %s', (region, expected) => {
    const cluster = new AllocatorFixture({ region: 'east' });
    cluster.allocator.setFramework('f1', { roles: ['*'] });
    cluster.allocator.setFramework('f2', { roles: ['*'], capabilities: ['REGION_AWARE'] });
    cluster.allocator.setNode('n', nodeWith('4/4096', region === undefined ? {} : { region }));
    expect(cluster.offer()).toBe(expected);
  });
});

describe('a decline filter', () => {
  it.each([
    ['as much', '2/2048', ''],
    ['less', '2/1024', ''],
    ['more memory', '2/4096', 'f n'],
    ['more CPU, and less memory', '3/1024', 'f n'],
  ])('allows a new offer only if it has more of some resource: %s (%s)', (_, size, expected) => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f *');
    cluster.allocator.setNode('n', nodeWith('2/2048'));
    cluster.offer();
    cluster.decline('f n', 3600);
    cluster.allocator.setNode('n', nodeWith(size));
    expect(cluster.offer()).toBe(expected);
  });

  it('applies to one node and one role', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f a b');
    cluster.allocator.setNode('n1', nodeWith('2/2048'));
    cluster.offer();
    cluster.decline('f n1', 3600);
    const [refused] = [...cluster.allocator.allocate()];
    expect(refused).toMatchObject({ node: 'n1', role: 'b' });
    cluster.allocator.giveBack(refused!, { refuseSeconds: 3600 });
    cluster.allocator.setNode('n2', nodeWith('2/2048'));
    expect(cluster.offer()).toBe('f n2');
  });

  it('covers only the remaining resources if tasks were launched on the offer', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f *');
    cluster.allocator.setNode('n', nodeWith('4/4096'));
    cluster.offer();
    cluster.allocator.setNode('n', nodeWith('4/4096', { free: amountsOf('1/1024') }));
    cluster.decline('f n', 3600);
    expect(cluster.offer()).toBe('');
    cluster.allocator.setNode('n', nodeWith('4/4096', { free: amountsOf('2/2048') }));
    expect(cluster.offer()).toBe('f n');
  });

  it('is cleared when the framework revives offers', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f a b');
    cluster.allocator.setNode('n', nodeWith('2/2048'));
    for (const _ of ['a', 'b']) {
      cluster.offer();
      cluster.decline('f n', 3600);
    }
    expect(cluster.offer()).toBe('');
    cluster.allocator.revive('f', ['b']);
    expect(cluster.offer()).toBe('f n');
    expect(cluster.shareOf('b')).not.toBe('0.00');
  });
});

describe('a framework', () => {
  it('gets no offers for roles it has suppressed, until it revives them', () => {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f a');
    cluster.allocator.suppress('f');
    cluster.allocator.setNode('n', nodeWith('2/2048'));
    expect(cluster.offer()).toBe('');
    cluster.allocator.revive('f');
    expect(cluster.offer()).toBe('f n');
  });

  it('that lets offers expire temporarily gets half as many each time', () => {
    const minute = 60_000;
    const cluster = new AllocatorFixture({ offerTimeoutMs: minute });
    cluster.addFramework('hoarder *');
    for (let at = 0; at < 8; at++) cluster.allocator.setNode(`n${at}`, nodeWith('2/2048'));
    const rows: number[] = [];
    for (let turn = 0; turn < 5; turn++) {
      rows.push(cluster.allocator.allocate().length);
      cluster.wait(minute);
      cluster.allocator.takeRescinded();
    }
    expect(rows).toEqual([8, 4, 2, 1, 1]);
    cluster.allocator.suppress('hoarder');
    cluster.wait(10 * minute);
    cluster.allocator.revive('hoarder');
    expect(cluster.allocator.allocate()).toHaveLength(8);
  });

  it('that lets an offer expire loses it to another framework', () => {
    const cluster = new AllocatorFixture({ offerTimeoutMs: 1000 });
    cluster.addFramework('hoarder *');
    cluster.allocator.setNode('n', nodeWith('2/2048'));
    expect(cluster.offer()).toBe('hoarder n');
    cluster.addFramework('worker *');
    cluster.allocator.setUsed('worker', '*', amountsOf('1/1024'));
    cluster.wait(1000);
    expect(cluster.allocator.takeRescinded()).toHaveLength(1);
    expect(cluster.offer()).toBe('worker n');
  });
});

describe('offer invalidation', () => {
  function offered(): AllocatorFixture {
    const cluster = new AllocatorFixture();
    cluster.addFramework('f a b');
    cluster.allocator.setNode('n', nodeWith('4/4096'));
    expect(cluster.offer()).toBe('f n');
    return cluster;
  }

  it.each<[string, (cluster: AllocatorFixture) => void, number]>([
    [
      'another task uses some of the offered resources',
      ({ allocator }) => allocator.setNode('n', nodeWith('3/4096')),
      1,
    ],
    [
      'another task uses an offered port',
      ({ allocator }) => allocator.setNode('n', nodeWith('4/4096', { ports: [] })),
      1,
    ],
    ['the node is gone', ({ allocator }) => allocator.removeNode('n'), 1],
    ['the framework is gone', ({ allocator }) => allocator.removeFramework('f'), 1],
    ['it has left the role', ({ allocator }) => allocator.setFramework('f', { roles: ['b'] }), 1],
    [
      'free capacity grows, the offer stays valid',
      ({ allocator }) => allocator.setNode('n', nodeWith('5/4096')),
      0,
    ],
    ['the framework suppresses offers, the offer stays valid', ({ allocator }) => allocator.suppress('f'), 0],
  ])('when %s', (_, change, count) => {
    const cluster = offered();
    change(cluster);
    expect(cluster.allocator.takeRescinded()).toHaveLength(count);
    expect(cluster.allocator.takeRescinded()).toEqual([]);
  });
});

describe('the limit of a queue', () => {
  const mib = 1024 ** 2;

  it("caps offers at the capacity that the queue's jobs do not use", () => {
    const cluster = new AllocatorFixture();
    const limit = { cpu: 3000, memory: 8192 * mib };
    const used = { cpu: 2000, memory: 1024 * mib };
    cluster.allocator.setQueues([{ name: 'research', weight: 1, guaranteed: {}, limit, used }]);
    cluster.addFramework('f research/crawl');
    cluster.allocator.setNode('n1', nodeWith('4/4096'));
    cluster.allocator.setNode('n2', nodeWith('4/4096'));
    const offers = cluster.allocator.allocate();
    expect(offers.map(({ amounts }) => amounts)).toEqual([{ cpu: 1000, memory: 4096 * mib }]);
    cluster.addFramework('other *');
    expect(cluster.offer()).toBe('other n1, other n2');
  });

  it("counts framework tasks once, whether or not the queue's usage includes them yet", () => {
    const cluster = new AllocatorFixture();
    const queue = { name: 'research', weight: 1, guaranteed: {}, limit: { cpu: 3000 } };
    cluster.addFramework('f research');
    cluster.allocator.setUsed('f', 'research', amountsOf('2/1024'));
    cluster.allocator.setNode('n', nodeWith('4/4096'));
    for (const used of [{ cpu: 0 }, { cpu: 2000 }]) {
      cluster.allocator.setQueues([{ ...queue, used }]);
      const [offer] = cluster.allocator.allocate();
      expect(offer?.amounts['cpu']).toBe(1000);
      cluster.allocator.giveBack(offer!);
    }
  });
});
