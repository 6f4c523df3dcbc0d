import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import type { Observation } from '../../../nodeagent/eviction/decide-eviction.ts';
import { Evictor } from '../../../nodeagent/eviction/evictor.ts';
import { parseThresholds, type Signal } from '../../../nodeagent/eviction/thresholds.ts';
import type { TaskUsage } from '../../../nodeagent/stats/usage-sampler.ts';
import type { ContainerLife, TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { groupUsage, record, task } from '../../kit/nodeagent-objects.ts';

const running: ContainerLife = { state: 'running', cid: 'c', pid: 1, startedAtMs: 0 };
const thresholds = parseThresholds({
  hard: 'memory.available<100,nodefs.available<100',
  soft: '',
  softGrace: '',
  minimumReclaim: '',
});

/**
 * Creates an evictor for the tasks in `names`, in descending order of usage. Evicted tasks are marked as
 * stopping but never exit.
 */
function nodeOf(names: string[], available: Partial<Record<Signal, number>>) {
  const clock = new VirtualClock();
  const records = names.map((uid) => record(task(), { uid }, { life: running }));
  const evicted: string[] = [];
  let measured: () => void = () => {};
  const usageOf = (each: TaskRecord, index: number): TaskUsage => {
    const usage = groupUsage({ workingSetBytes: 100 - index });
    const disk = { usedBytes: 100 - index, inodes: 1 };
    return {
      record: each,
      measured: { usage, cpuMilli: 0, atMs: 0, monotonicMs: 0 },
      containers: [],
      volumes: new Map(),
      disk,
    };
  };
  const observations = Object.entries(available).map(([signal, left]): [string, Observation] => [
    signal,
    { available: left, capacity: 1000 },
  ]);
  const evictor = new Evictor({
    thresholds,
    transitionMs: 0,
    observe: async () => Object.fromEntries(observations),
    usage: {
      refresh: async () => {},
      measureDisk: () => new Promise((resolve) => (measured = resolve)),
      onDisk: () => {},
      storage: () => [],
      tasks: () => records.map(usageOf),
    },
    records: () => records,
    evict: (uid, _eviction, graceSeconds) => {
      evicted.push(uid);
      const found = records.find((each) => each.uid === uid);
      if (found) found.stop = { sinceMs: clock.now(), graceSeconds: graceSeconds ?? 30 };
    },
    reclaimDisk: async () => {},
    onChange: () => {},
    logger: silentLogger,
    clock,
  });
  return { clock, evictor, evicted, records, endMeasuring: () => measured() };
}

describe('the evictor', () => {
  it("evicts for memory pressure even if a task is already terminating with a day's grace period", async () => {
    const { evictor, evicted, records } = nodeOf(['deleted', 'other'], { 'memory.available': 50 });
    records[0]!.stop = { sinceMs: 0, graceSeconds: 86_400 };
    await evictor.runOnce();
    expect(evicted).toEqual(['deleted']);
  });

  it('moves on to the next task when a killed task does not exit', async () => {
    const { clock, evictor, evicted } = nodeOf(['stuck', 'other'], { 'memory.available': 50 });
    await evictor.runOnce();
    await clock.advance(29_000);
    await evictor.runOnce();
    expect(evicted).toEqual(['stuck']);
    await clock.advance(1000);
    await evictor.runOnce();
    expect(evicted).toEqual(['stuck', 'other']);
  });

  it('evicts for memory pressure while disk usage is still being measured', async () => {
    const { evictor, evicted } = nodeOf(['a'], { 'memory.available': 50, 'nodefs.available': 50 });
    await evictor.runOnce();
    expect(evicted).toEqual(['a']);
  });

  it('does not evict for disk pressure until disk usage is measured', async () => {
    const { clock, evictor, evicted, endMeasuring } = nodeOf(['a'], { 'nodefs.available': 50 });
    await evictor.runOnce();
    await evictor.runOnce();
    expect(evicted).toEqual([]);
    await clock.advance(0);
    endMeasuring();
    await clock.advance(0);
    await evictor.runOnce();
    expect(evicted).toEqual(['a']);
  });
});
