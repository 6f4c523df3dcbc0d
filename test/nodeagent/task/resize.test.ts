import { describe, expect, it } from 'vitest';
import { decideResize, isInPlace, Resizer, type ResizerOptions } from '../../../nodeagent/task/resize.ts';
import { container, record, task } from '../../kit/nodeagent-objects.ts';

const mebibyte = 1024 ** 2;
const has = { requests: { cpu: '100m', memory: '64Mi' }, limits: { cpu: '200m', memory: '128Mi' } };

describe('a resize', () => {
  it.each([
    ['of nothing is nothing', container({ resources: has }), 'nothing'],
    [
      'is applied while the container runs',
      container({ resources: { ...has, limits: { cpu: '1' } } }),
      'apply',
    ],
    [
      'restarts a container that wants that for what changes',
      container({
        resources: { ...has, limits: { ...has.limits, memory: '256Mi' } },
        resizePolicy: [{ resourceName: 'memory', restartPolicy: 'RestartContainer' }],
      }),
      'restart',
    ],
    [
      'restarts no container for what it does not change',
      container({
        resources: { ...has, limits: { ...has.limits, cpu: '300m' } },
        resizePolicy: [{ resourceName: 'memory', restartPolicy: 'RestartContainer' }],
      }),
      'apply',
    ],
  ])('%s', (_what, spec, outcome) => {
    expect(decideResize(has, spec, 0)).toEqual({ do: outcome });
  });

  it.each([
    [250, true],
    [270, false],
  ])('under gVisor compares a usage of %i MiB with the limit of the whole task', async (used, isApplied) => {
    const containers = [
      container({ resources: { ...has, limits: { ...has.limits, memory: '70Mi' } } }),
      container({ name: 'other', resources: has }),
    ];
    const sandbox = record(
      task({ spec: { containers, runtimeHandler: 'runsc', overhead: { memory: '64Mi' } } }),
    );
    const main = sandbox.containers[0]!;
    Object.assign(main.life, { state: 'running', cid: 'main', resources: has });
    const nothing = async () => undefined;
    const cgroups = { usage: () => ({ workingSetBytes: used * mebibyte }), limit: nothing };
    const node = { cgroups, memoryBytes: 1024 * mebibyte } as unknown as ResizerOptions['node'];
    await new Resizer(sandbox, {
      node,
      runtime: { update: nothing },
      save: nothing,
      onEvent: nothing,
      nowMs: () => 0,
    }).sync();
    expect(isInPlace(sandbox, main)).toBe(isApplied);
  });

  it('below the current memory usage waits and reports why', () => {
    const spec = container({ resources: { ...has, limits: { ...has.limits, memory: '70Mi' } } });
    expect(decideResize(has, spec, 80 * mebibyte)).toEqual({
      do: 'wait',
      message:
        'container main uses 80Mi of memory, more than its new limit of 70Mi; the resize waits until usage drops below that limit',
    });
    expect(decideResize(has, spec, 60 * mebibyte)).toEqual({ do: 'apply' });
  });
});
