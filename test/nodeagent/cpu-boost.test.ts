import { expect, onTestFinished, test } from 'vitest';
import { bands } from '../../api/kinds/scheduling/priority-bands.ts';
import { VirtualClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { CpuBoost } from '../../nodeagent/cgroup/cpu-boost.ts';

async function runningTask(band: string, cpu = '500m') {
  const clock = new VirtualClock();
  const group = { nanos: 0, shares: undefined as number | undefined };
  const priority = bands.find(({ name }) => name === band)!.priority;
  const record = {
    uid: 'web',
    task: { metadata: {}, spec: { priority, containers: [{ resources: { requests: { cpu } } }] } },
    containers: [{ life: { state: 'running', cid: 'main' } }],
  };
  const cgroups = {
    cpuNanos: () => group.nanos,
    setCpuShares: (_path: string, shares: number) => (group.shares = shares),
  };
  const boost = new CpuBoost({
    cgroups,
    cgroupParent: '',
    records: () => [record as never],
    logger: silentLogger,
    clock,
  });
  boost.start();
  onTestFinished(() => boost.stop());
  await clock.advance(0);
  /** Uses the given cores for one second each, and returns the weight after each second. */
  const use = async (...seconds: number[]) => {
    const weights = [];
    for (const cores of seconds) {
      group.nanos += cores * 1e9;
      await clock.advance(1000);
      weights.push(group.shares);
    }
    return weights;
  };
  return { use, boost, group };
}

test('a production task keeps the higher weight through a short burst, until the agent stops', async () => {
  const { use, boost, group } = await runningTask('production');
  expect(await use(0.1, 0.1, 1, 0.1)).toEqual([16_384, 16_384, 16_384, 16_384]);
  await boost.stop();
  expect(group.shares).toBe(512);
});

test('a task repays what it took at the higher weight, but not what it got at the ordinary one', async () => {
  const { use } = await runningTask('production');
  await use(0, 0, 0, 0, 0);
  expect(await use(2, 2, 2, 0, 0)).toEqual([512, 512, 512, 512, 16_384]);
});

test('the weight stays within the range of the kernel', async () => {
  expect(await (await runningTask('production', '16')).use(0)).toEqual([262_144]);
});

test('the weight of a batch task is left alone', async () => {
  expect(await (await runningTask('batch')).use(0)).toEqual([undefined]);
});
