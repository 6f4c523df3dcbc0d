import { describe, expect, it } from 'vitest';
import { exclusiveCpuCount } from '../../../api/kinds/tasks/task-qos.ts';
import {
  containerLimits,
  cpuQuotaMicros,
  qosClass,
  taskLimits,
  wholeTaskLimits,
} from '../../../nodeagent/task/limits.ts';
import { container } from '../../kit/nodeagent-objects.ts';

const gibibyte = 1024 ** 3;
const limitsOf = (resources: { requests?: Record<string, string>; limits?: Record<string, string> }) =>
  containerLimits(container({ resources }), gibibyte);

describe('containerLimits', () => {
  it('takes the quota from limits and the weight from requests', () => {
    expect(
      limitsOf({ limits: { cpu: '300m', memory: '32Mi', pids: '16' }, requests: { cpu: '250m' } }),
    ).toMatchObject({
      cpuMilli: 300,
      cpuShares: 256,
      memoryBytes: 32 * 1024 ** 2,
      pids: 16,
    });
  });

  it('limits only pids when no resources are set', () => {
    expect(limitsOf({})).toEqual({ cpuShares: 2, pids: 1024, oomScoreAdj: 750 });
  });

  it('sets OOM scores so that Guaranteed containers are killed last', () => {
    const all = { cpu: '1', memory: '512Mi' };
    expect(limitsOf({ requests: all, limits: all }).oomScoreAdj).toBe(-997);
    expect(limitsOf({ requests: { memory: '512Mi' } }).oomScoreAdj).toBe(250);
  });

  it('has builders and deployers killed before any service, whatever they request', () => {
    const all = { cpu: '1', memory: '512Mi' };
    const scoreOf = (program: string): number =>
      containerLimits(container({ image: undefined, command: [program] }), gibibyte, {
        containers: [],
        resources: { requests: all, limits: all },
      }).oomScoreAdj;
    expect(['gantry-build', 'gantry-deploy', 'postgres'].map(scoreOf)).toEqual([1000, 990, -997]);
  });

  it("never sets a CPU quota below the kernel's minimum", () => {
    expect(cpuQuotaMicros(1)).toBe(1000);
  });
});

describe('taskLimits', () => {
  it('sums container limits, and has no limit if any container has none', () => {
    const limited = limitsOf({ limits: { cpu: '1', memory: '1Mi' } });
    const free = limitsOf({ limits: { memory: '2Mi' } });
    expect(taskLimits([limited, free])).toEqual({ cpuShares: 1026, memoryBytes: 3 * 1024 ** 2, pids: 2048 });
  });
});

describe('qosClass', () => {
  const all = { cpu: '1', memory: '512Mi' };
  const guaranteed = container({ resources: { requests: all, limits: all } });
  it.each([
    ['BestEffort', [container()]],
    ['BestEffort', [container({ resources: { limits: { pids: '5' } } })]],
    ['Guaranteed', [guaranteed]],
    ['Burstable', [guaranteed, container()]],
    ['Burstable', [container({ resources: { requests: all } })]],
    ['Burstable', [container({ resources: { requests: { cpu: '1' }, limits: { cpu: '1' } } })]],
  ])('is %s', (qos, containers) => {
    expect(qosClass({ containers })).toBe(qos);
  });

  it('of the task determines the OOM score of each container', () => {
    expect(containerLimits(guaranteed, gibibyte, { containers: [guaranteed, container()] }).oomScoreAdj).toBe(
      250,
    );
  });
});

describe('with task-level resources', () => {
  const free = container();
  const own = container({
    resources: { requests: { cpu: '100m', memory: '256Mi' }, limits: { memory: '256Mi' } },
  });
  const resources = { requests: { cpu: '1', memory: '512Mi' }, limits: { cpu: '2', memory: '1Gi' } };
  const task = { containers: [free, own], resources };

  it("the task's cgroup has them, plus the overhead", () => {
    expect(wholeTaskLimits({ ...task, overhead: { memory: '1Gi' } }, gibibyte)).toEqual({
      cpuMilli: 2000,
      cpuShares: 1024,
      memoryBytes: 2 * gibibyte,
      pids: 2048,
    });
  });

  it("a container gets the task's limits unless it has lower ones, and a share of the request for its OOM score", () => {
    expect([free, own].map((each) => containerLimits(each, gibibyte, task))).toMatchObject([
      { cpuMilli: 2000, cpuShares: 2048, memoryBytes: gibibyte, oomScoreAdj: 625 },
      { cpuMilli: 2000, cpuShares: 102, memoryBytes: gibibyte / 4, oomScoreAdj: 375 },
    ]);
    // cgroup v1 refuses a quota above that of the parent, which an init container may have in its spec.
    const greedy = container({ resources: { limits: { cpu: '3' } } });
    expect(containerLimits(greedy, gibibyte, task).cpuMilli).toBe(2000);
  });

  it('only they decide the QoS class, and no container gets exclusive CPUs', () => {
    const all = { cpu: '1', memory: '1Gi' };
    const whole = container({ resources: { requests: all, limits: all } });
    const guaranteed = { containers: [whole, free], resources: { requests: all, limits: all } };
    expect([qosClass(guaranteed), exclusiveCpuCount(guaranteed, whole)]).toEqual(['Guaranteed', 0]);
    expect(qosClass({ containers: [whole], resources: { requests: all } })).toBe('Burstable');
  });
});

describe('wholeTaskLimits', () => {
  it("use the largest init container's limit if that is higher", () => {
    const memory = (amount: string) => container({ resources: { limits: { memory: amount } } });
    const limits = wholeTaskLimits(
      { containers: [memory('1Mi')], initContainers: [memory('3Mi')] },
      gibibyte,
    );
    expect(limits.memoryBytes).toBe(3 * 1024 ** 2);
  });

  it('are unlimited if any container is unlimited', () => {
    const limited = container({ resources: { limits: { memory: '1Mi' } } });
    expect(
      wholeTaskLimits({ containers: [limited], initContainers: [container()] }, gibibyte).memoryBytes,
    ).toBeUndefined();
  });
});
