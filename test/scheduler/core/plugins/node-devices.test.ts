/**
 * Tests scheduling GPUs in thousandths: fractional sharing, whole devices, and never overcommitting a device.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { chooseDevices } from '../../../../api/kinds/tasks/devices.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, taskOf } from '../../core-cluster.ts';

const gpus = (milli: number) => ({ requests: { 'gantry.dev/gpu-milli': `${milli}` } });
const one = { n1: { devices: ['gpu0', 'gpu1'] } };

describe('the devices of a task', () => {
  it.each<[string, number[], number, number[] | undefined]>([
    ['a part goes where least is left over', [1000, 400, 500], 400, [1]],
    ['ties go to the first device', [500, 500], 300, [0]],
    ['a part that fits on none', [200, 200], 300, undefined],
    ['a whole device must be unshared', [999, 1000], 1000, [1]],
    ['several whole ones', [1000, 400, 1000], 2000, [0, 2]],
    ['too few whole ones', [1000, 900, 900], 2000, undefined],
    ['no devices', [], 1, undefined],
    ['one and a half can never be had', [1000, 1000], 1500, undefined],
  ])('%s', (_name, free, milli, expected) => {
    expect(chooseDevices(free, milli)).toEqual(expected);
  });

  it('two fractions that exceed one device get separate devices, and a third waits although the total would fit', () => {
    const cluster = new CoreCluster(one).run('a', 'n1', { ...gpus(600), devices: { gpu0: 600 } });
    expect(cluster.decide(gpus(600)).node).toBe('n1');
    cluster.run('b', 'n1', { ...gpus(600), devices: { gpu1: 600 } });
    expect(cluster.answer(gpus(600))).toBe(
      '0/1 nodes are available: 1 without any GPU that has 600 milli-GPUs (thousandths of a GPU) free',
    );
    expect(cluster.decide(gpus(400)).node).toBe('n1');
  });

  it('a request for a whole device does not get a shared one', () => {
    const cluster = new CoreCluster(one).run('a', 'n1', { ...gpus(100), devices: { gpu1: 100 } });
    expect(cluster.decide(gpus(1000)).node).toBe('n1');
    expect(cluster.answer(gpus(2000))).toContain('insufficient gantry.dev/gpu-milli');
    cluster.run('b', 'n1', { ...gpus(100), devices: { gpu0: 100 } });
    expect(cluster.answer(gpus(1000))).toBe('0/1 nodes are available: 1 without 1 completely free GPU');
  });

  it('a node without devices has no GPU capacity, whatever it reports as allocatable', () => {
    const cluster = new CoreCluster({ n1: { allocatable: { cpu: '1', 'gantry.dev/gpu-milli': '4000' } } });
    expect(cluster.answer(gpus(100))).toContain('insufficient gantry.dev/gpu-milli');
  });

  it('the devices that the API server chose replace the assumed ones', () => {
    const cluster = new CoreCluster(one);
    cluster.state.assume(schedulingTask(taskOf('a', gpus(600))), 'n1');
    cluster.run('a', 'n1', { ...gpus(600), devices: { gpu1: 600 } });
    expect(cluster.state.snapshot.deviceFree(0)).toEqual([1000, 400]);
    cluster.state.removeTask('uid-of-a');
    expect(cluster.state.snapshot.deviceFree(0)).toEqual([1000, 1000]);
  });

  it('no device is ever overcommitted as tasks start and stop', async () => {
    const anyStep = fc.record({ milli: fc.constantFrom(100, 300, 700, 1000, 2000), ends: fc.nat(20) });
    await fc.assert(
      fc.property(fc.array(anyStep, { maxLength: 60 }), (steps) => {
        const cluster = new CoreCluster({ ...one, n2: { devices: ['gpu0', 'gpu1', 'gpu2'] } });
        for (const [number, { milli, ends }] of steps.entries()) {
          const task = schedulingTask(taskOf(`t${number}`, gpus(milli)));
          const { node } = cluster.decide(gpus(milli), `t${number}`);
          if (node !== undefined) cluster.state.assume(task, node);
          if (ends < number) cluster.state.removeTask(`uid-of-t${ends}`);
          for (const slot of [0, 1])
            expect(cluster.state.snapshot.deviceFree(slot).every((free) => free >= 0 && free <= 1000)).toBe(
              true,
            );
        }
      }),
    );
  });
});
