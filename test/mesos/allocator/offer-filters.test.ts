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
    const cell = new AllocatorFixture();
    cell.addFramework('f *');
    cell.allocator.setNode('n', nodeWith(size));
    expect(cell.offer()).toBe(isOffered ? 'f n' : '');
  });

  it('that has reached its pod limit is not offered', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('f *');
    cell.allocator.setNode('n', nodeWith('4/4096', { free: { ...amountsOf('4/4096'), pods: 0 } }));
    expect(cell.offer()).toBe('');
  });

  it('with GPUs is offered only to frameworks with the GPU_RESOURCES capability', () => {
    const cell = new AllocatorFixture();
    const total = { ...amountsOf('4/4096'), [gpuMilli]: 2000 };
    cell.allocator.setNode('n', nodeWith('4/4096', { total, free: total }));
    cell.allocator.setFramework('f1', { roles: ['*'] });
    expect(cell.offer()).toBe('');
    cell.allocator.setFramework('f2', { roles: ['*'], capabilities: ['GPU_RESOURCES'] });
    expect(cell.offer()).toBe('f2 n');
  });

  it.each([
    ['east', 'f1 n'],
    [undefined, 'f1 n'],
    ['west', 'f2 n'],
  ])('in region %s, with the master in the east, results in the offer %s', (region, expected) => {
    const cell = new AllocatorFixture({ region: 'east' });
    cell.allocator.setFramework('f1', { roles: ['*'] });
    cell.allocator.setFramework('f2', { roles: ['*'], capabilities: ['REGION_AWARE'] });
    cell.allocator.setNode('n', nodeWith('4/4096', region === undefined ? {} : { region }));
    expect(cell.offer()).toBe(expected);
  });
});

describe('a decline filter', () => {
  it.each([
    ['as much', '2/2048', ''],
    ['less', '2/1024', ''],
    ['more memory', '2/4096', 'f n'],
    ['more CPU, and less memory', '3/1024', 'f n'],
  ])('allows a new offer only if it has more of some resource: %s (%s)', (_, size, expected) => {
    const cell = new AllocatorFixture();
    cell.addFramework('f *');
    cell.allocator.setNode('n', nodeWith('2/2048'));
    cell.offer();
    cell.decline('f n', 3600);
    cell.allocator.setNode('n', nodeWith(size));
    expect(cell.offer()).toBe(expected);
  });

  it('applies to one node and one role', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('f a b');
    cell.allocator.setNode('n1', nodeWith('2/2048'));
    cell.offer();
    cell.decline('f n1', 3600);
    const [refused] = [...cell.allocator.allocate()];
    expect(refused).toMatchObject({ node: 'n1', role: 'b' });
    cell.allocator.giveBack(refused!, { refuseSeconds: 3600 });
    cell.allocator.setNode('n2', nodeWith('2/2048'));
    expect(cell.offer()).toBe('f n2');
  });

  it('covers only the remaining resources if tasks were launched on the offer', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('f *');
    cell.allocator.setNode('n', nodeWith('4/4096'));
    cell.offer();
    cell.allocator.setNode('n', nodeWith('4/4096', { free: amountsOf('1/1024') }));
    cell.decline('f n', 3600);
    expect(cell.offer()).toBe('');
    cell.allocator.setNode('n', nodeWith('4/4096', { free: amountsOf('2/2048') }));
    expect(cell.offer()).toBe('f n');
  });

  it('is cleared when the framework revives offers', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('f a b');
    cell.allocator.setNode('n', nodeWith('2/2048'));
    for (const _ of ['a', 'b']) {
      cell.offer();
      cell.decline('f n', 3600);
    }
    expect(cell.offer()).toBe('');
    cell.allocator.revive('f', ['b']);
    expect(cell.offer()).toBe('f n');
    expect(cell.shareOf('b')).not.toBe('0.00');
  });
});

describe('a framework', () => {
  it('gets no offers for roles it has suppressed, until it revives them', () => {
    const cell = new AllocatorFixture();
    cell.addFramework('f a');
    cell.allocator.suppress('f');
    cell.allocator.setNode('n', nodeWith('2/2048'));
    expect(cell.offer()).toBe('');
    cell.allocator.revive('f');
    expect(cell.offer()).toBe('f n');
  });

  it('that lets offers expire temporarily gets half as many each time', () => {
    const minute = 60_000;
    const cell = new AllocatorFixture({ offerTimeoutMs: minute });
    cell.addFramework('hoarder *');
    for (let at = 0; at < 8; at++) cell.allocator.setNode(`n${at}`, nodeWith('2/2048'));
    const rows: number[] = [];
    for (let turn = 0; turn < 5; turn++) {
      rows.push(cell.allocator.allocate().length);
      cell.wait(minute);
      cell.allocator.takeRescinded();
    }
    expect(rows).toEqual([8, 4, 2, 1, 1]);
    cell.allocator.suppress('hoarder');
    cell.wait(10 * minute);
    cell.allocator.revive('hoarder');
    expect(cell.allocator.allocate()).toHaveLength(8);
  });

  it('that lets an offer expire loses it to another framework', () => {
    const cell = new AllocatorFixture({ offerTimeoutMs: 1000 });
    cell.addFramework('hoarder *');
    cell.allocator.setNode('n', nodeWith('2/2048'));
    expect(cell.offer()).toBe('hoarder n');
    cell.addFramework('worker *');
    cell.allocator.setUsed('worker', '*', amountsOf('1/1024'));
    cell.wait(1000);
    expect(cell.allocator.takeRescinded()).toHaveLength(1);
    expect(cell.offer()).toBe('worker n');
  });
});

describe('offer invalidation', () => {
  function offered(): AllocatorFixture {
    const cell = new AllocatorFixture();
    cell.addFramework('f a b');
    cell.allocator.setNode('n', nodeWith('4/4096'));
    expect(cell.offer()).toBe('f n');
    return cell;
  }

  it.each<[string, (cell: AllocatorFixture) => void, number]>([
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
    const cell = offered();
    change(cell);
    expect(cell.allocator.takeRescinded()).toHaveLength(count);
    expect(cell.allocator.takeRescinded()).toEqual([]);
  });
});

describe('the limit of a queue', () => {
  const mib = 1024 ** 2;

  it("caps offers at the capacity that the queue's jobs do not use", () => {
    const cell = new AllocatorFixture();
    const limit = { cpu: 3000, memory: 8192 * mib };
    const used = { cpu: 2000, memory: 1024 * mib };
    cell.allocator.setQueues([{ name: 'research', weight: 1, guaranteed: {}, limit, used }]);
    cell.addFramework('f research/crawl');
    cell.allocator.setNode('n1', nodeWith('4/4096'));
    cell.allocator.setNode('n2', nodeWith('4/4096'));
    const offers = cell.allocator.allocate();
    expect(offers.map(({ amounts }) => amounts)).toEqual([{ cpu: 1000, memory: 4096 * mib }]);
    cell.addFramework('other *');
    expect(cell.offer()).toBe('other n1, other n2');
  });

  it("counts framework tasks once, whether or not the queue's usage includes them yet", () => {
    const cell = new AllocatorFixture();
    const queue = { name: 'research', weight: 1, guaranteed: {}, limit: { cpu: 3000 } };
    cell.addFramework('f research');
    cell.allocator.setUsed('f', 'research', amountsOf('2/1024'));
    cell.allocator.setNode('n', nodeWith('4/4096'));
    for (const used of [{ cpu: 0 }, { cpu: 2000 }]) {
      cell.allocator.setQueues([{ ...queue, used }]);
      const [offer] = cell.allocator.allocate();
      expect(offer?.amounts['cpu']).toBe(1000);
      cell.allocator.giveBack(offer!);
    }
  });
});
