/** Tests that replaying a scheduler's recording reproduces its decisions. */
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Profile, spreadingPlugins } from '../../scheduler/core/profile.ts';
import { recorded, replay } from '../../scheduler/recording.ts';
import { nodeOf, taskOf } from './core-cluster.ts';
import { SchedulerCluster } from './scheduler-cluster.ts';

const profile = new Profile();
const small = { allocatable: { cpu: '4', memory: '8Gi', pods: '10' } };

describe('the recording of a running scheduler', () => {
  let fixture: SchedulerCluster;
  beforeEach(async () => {
    fixture = await SchedulerCluster.open();
  });
  afterEach(() => fixture.close());

  it('replays to the same decisions and hash, and to different ones with another profile', async () => {
    const lines: string[] = [];
    for (const name of ['n1', 'n2', 'n3']) await fixture.createNode(name, small);
    const scheduler = fixture.startScheduler('default-scheduler', fixture.schedulerClient(), (line) =>
      lines.push(line),
    );
    for (const at of [0, 1, 2, 3, 4, 5])
      await fixture.createTask(`low-${at}`, { requests: { cpu: '1500m' }, priorityClassName: 'best-effort' });
    await fixture.cluster.until(() => scheduler.metrics.bound === 6);
    await fixture.createTask('web', { requests: { cpu: '3' }, priorityClassName: 'production' });
    await fixture.cluster.until(() => scheduler.metrics.evicted > 0);
    const again = await replay(lines, { name: 'default-scheduler', profile });
    expect(again).toEqual({ placed: 6, differences: [], decisionHash: scheduler.decisionHash });
    const outcome = lines.find((line) => line.includes('"bound"'));
    expect(outcome).toMatch(/^\[\d+,"bound",\{"key":"default\/low-\d","uid":"[^"]+"\}\]$/);
    const other = await replay(lines, {
      name: 'default-scheduler',
      profile: new Profile(spreadingPlugins),
    });
    expect(other.differences).not.toEqual([]);
  });
});

it('any recorded sequence of events replays to the same decisions', async () => {
  const anyStep = fc.record({
    does: fc.constantFrom('add', 'end', 'node', 'lose', 'decide', 'fail'),
    at: fc.nat(9),
    afterMs: fc.nat(3000),
    priority: fc.constantFrom(0, 100_000, 200_000),
  });
  await fc.assert(
    fc.property(fc.array(anyStep, { minLength: 10, maxLength: 80 }), async (steps) => {
      let nowMs = 0;
      const lines: string[] = [];
      const core = recorded({ clock: { monotonicMs: () => nowMs++ } }, (line) => lines.push(line));
      for (const { does, at, afterMs, priority } of steps) {
        nowMs += afterMs;
        const task = taskOf(`t${at}`, { requests: { cpu: '1' }, priority });
        if (does === 'add') core.set(task);
        else if (does === 'end') core.remove(task);
        else if (does === 'node') core.set(nodeOf(`n${at % 3}`, { allocatable: { cpu: '2', pods: '9' } }));
        else if (does === 'lose') core.remove(nodeOf(`n${at % 3}`));
        else {
          const { placed } = core.decide(5);
          for (const { queued } of placed)
            if (does === 'fail') core.bindFailed(queued.task, false);
            else core.bound(queued.task);
        }
      }
      const again = await replay(lines, { profile });
      expect(again).toMatchObject({ differences: [], decisionHash: core.decisionHash });
    }),
    { numRuns: 100 },
  );
});

it('an invalid line is rejected with its line number', async () => {
  await expect(replay(['[1,"decide",5,{}]', '[2,"constructor"]'], { profile })).rejects.toThrow('line 2');
  await expect(replay(['{'], { profile })).rejects.toThrow('line 1');
});
