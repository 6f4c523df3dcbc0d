import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { OvercommitManager } from '../../../nodeagent/overcommit/overcommit-manager.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { container, groupUsage, record, task } from '../../kit/nodeagent-objects.ts';

const mebibyte = 1024 ** 2;
const yearMs = 365 * 86_400_000;

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lender-'));
});
afterEach(() => rm(directory, { recursive: true }));

/** A fake node with 4 cores and 1000 MiB. `used` sets each task's usage, in MiB and millicores. */
class OvercommittedNode {
  readonly clock = new VirtualClock();
  readonly records: TaskRecord[] = [];
  readonly used: Record<string, { memory: number; cpu: number }> = {};
  readonly ended: Record<string, string> = {};
  changes = 0;
  lender!: OvercommitManager;

  async open(): Promise<this> {
    const usageOf = (uid: string) => {
      const { memory = 0 } = this.used[uid] ?? {};
      return groupUsage({ workingSetBytes: memory * mebibyte, cpuNanos: 1 });
    };
    this.lender = await OvercommitManager.open({
      halfLifeMs: 300_000,
      evictionsPerDay: 0.01,
      allocatable: { cpuMilli: 4000, memoryBytes: 1000 * mebibyte },
      reserveBytes: 50 * mebibyte,
      memoryBytes: 1000 * mebibyte,
      availableBytes: async () => undefined,
      cgroupParent: '/node',
      cgroups: {
        usage: (path) => {
          if (path !== '/node') return usageOf(path.replace('/node/', ''));
          const memory = this.records.reduce((sum, { uid }) => sum + (this.used[uid]?.memory ?? 0), 0);
          return groupUsage({ workingSetBytes: memory * mebibyte });
        },
      },
      usage: {
        tasks: () =>
          this.records.map((each) => {
            const measured = { usage: usageOf(each.uid), cpuMilli: this.used[each.uid]?.cpu ?? 0 };
            const disk = { containers: [], volumes: new Map() };
            return { record: each, measured: { ...measured, atMs: 0, monotonicMs: 0 }, ...disk };
          }),
      },
      records: () => this.records,
      evict: (uid, { reason }) => {
        this.ended[uid] = reason;
        this.records.find((each) => each.uid === uid)!.stop = { sinceMs: 0, graceSeconds: 5 };
      },
      onChange: () => this.changes++,
      directory,
      logger: silentLogger,
      clock: this.clock,
    });
    return this;
  }

  run(uid: string, priority: number, lent = false): void {
    const resources = { requests: { cpu: '3', memory: '800Mi' } };
    const spec = { priority, containers: [container({ resources })], ...(lent ? { lent } : {}) };
    this.records.push(record(task({ metadata: { uid }, spec }), { uid }));
  }

  async measureFor(minutes: number): Promise<void> {
    for (let at = 0; at < minutes * 6; at++) {
      await this.clock.advance(10_000);
      this.lender.follow();
    }
  }
}

describe('the overcommit manager', () => {
  it('reports the resources that production tasks leave unused, and rarely changes the report', async () => {
    const node = await new OvercommittedNode().open();
    node.run('web', 200_000);
    node.run('batch', 100_000);
    node.used['web'] = { memory: 200, cpu: 500 };
    await node.measureFor(60);
    expect(node.lender.reclaimable).toEqual({ cpu: '2400m', memory: '512Mi' });
    expect(node.changes).toBeLessThan(20);
    const before = node.changes;
    await node.measureFor(60);
    expect(node.changes).toBe(before);
  });

  it('keeps its forecasts across a restart, and starts over if the state file is truncated', async () => {
    const node = await new OvercommittedNode().open();
    node.run('web', 200_000);
    await node.measureFor(60);
    await node.lender.stop();
    const { reclaimable } = node.lender;
    expect((await node.open()).lender.reclaimable).toEqual(reclaimable);
    await writeFile(join(directory, 'lending.json'), '{"forecasts": {');
    expect((await node.open()).lender.reclaimable).toEqual({ cpu: '0', memory: '0' });
  });

  it.each([
    ['the clock jumps a year ahead', async (node: OvercommittedNode) => node.clock.jump(yearMs)],
    ['the clock jumps a year back', async (node: OvercommittedNode) => node.clock.jump(-yearMs)],
    [
      'its agent was away for a year',
      async (node: OvercommittedNode) => {
        await node.lender.stop();
        await node.clock.advance(yearMs);
        await node.open();
      },
    ],
  ])('does not reclaim resources that an owner has just used when %s', async (_name, upset) => {
    const node = await new OvercommittedNode().open();
    node.run('web', 200_000);
    node.used['web'] = { memory: 700, cpu: 2700 };
    await node.measureFor(10);
    node.used['web'] = { memory: 10, cpu: 10 };
    await upset(node);
    await node.measureFor(1);
    expect(node.lender.reclaimable).toEqual({ cpu: '0', memory: '0' });
  });

  it('offers no memory after an eviction until it has measured the owners again', async () => {
    const node = await new OvercommittedNode().open();
    node.run('web', 200_000);
    node.used['web'] = { memory: 100, cpu: 500 };
    await node.measureFor(60);
    node.run('guest', 0, true);
    Object.assign(node.used, { guest: { memory: 600, cpu: 100 }, web: { memory: 400, cpu: 500 } });
    const before = node.changes;
    await node.lender.watch();
    expect([node.ended, node.changes]).toEqual([{ guest: 'RoomReclaimed' }, before + 1]);
    expect(node.lender.reclaimable).toEqual({ cpu: '2400m', memory: '0' });
    await node.measureFor(1);
    expect(node.lender.reclaimable).toEqual({ cpu: '2400m', memory: '320Mi' });
  });

  it('evicts only overcommitted tasks, one at a time, when an owner grows', async () => {
    const node = await new OvercommittedNode().open();
    node.run('web', 200_000);
    node.run('own', 0);
    for (const uid of ['a', 'b']) {
      node.run(uid, 0, true);
      node.used[uid] = { memory: 300, cpu: 100 };
    }
    node.used['web'] = { memory: 200, cpu: 500 };
    await node.lender.watch();
    expect(node.ended).toEqual({});
    for (const memory of [340, 420, 800]) {
      await node.clock.advance(1000);
      node.used['web'] = { memory, cpu: 500 };
      await node.lender.watch();
    }
    expect(node.ended).toEqual({ a: 'RoomReclaimed', b: 'RoomReclaimed' });
  });
});
