import { describe, expect, test } from 'vitest';
import {
  taskHostPorts,
  taskLimits,
  taskRequests,
  usageCeiling,
} from '../../../../api/kinds/tasks/task-request.ts';
import { defaultTaskResources } from '../../../../api/kinds/tasks/task-resources.ts';
import type { Container, InitContainer } from '../../../../api/kinds/tasks/task-spec.ts';

const main = (cpu: string): Container => ({ name: 'main', resources: { requests: { cpu } } });
const init = (cpu: string): InitContainer => ({ name: 'init', resources: { requests: { cpu } } });
const sidecar = (cpu: string): InitContainer => ({ ...init(cpu), restartPolicy: 'Always' });

describe('taskRequests', () => {
  test.each([
    ['main containers are summed', [main('1'), main('2')], [], 3000],
    ['an init container counts where it is more', [main('1')], [init('2')], 2000],
    ['and not where it is less', [main('3')], [init('2'), init('1')], 3000],
    ['the largest init container counts', [main('1')], [init('2'), init('4')], 4000],
    ['sidecars run beside the main ones', [main('1')], [sidecar('2')], 3000],
    ['an init container runs beside the sidecars before it', [main('1')], [sidecar('2'), init('3')], 5000],
    ['not beside those after it', [main('1')], [init('3'), sidecar('1')], 3000],
    ['several sidecars are summed', [main('1')], [sidecar('2'), init('1'), sidecar('3')], 6000],
  ])('%s', (_fact, containers, initContainers, cpu) => {
    expect(taskRequests({ containers, initContainers })).toEqual({ cpu, pods: 1 });
  });
});

describe('task-level resources', () => {
  const [one, three] = [{ cpu: '1' }, { cpu: '3' }];
  const [free, limited] = [{ resources: {} }, { resources: { requests: one, limits: one } }];

  test.each([
    ['a request replaces the total', { requests: three }, [limited], 3000],
    ['a limit is the request if no container has one', { limits: three }, [free, free], 3000],
    ["and otherwise the containers' total is", { limits: three }, [free, limited], 1000],
    ['empty ones change nothing', {}, [limited, limited], 2000],
  ])('%s, with and without defaults', (_fact, resources, containers, cpu) => {
    const spec = { resources, containers, overhead: { cpu: '10m' } };
    expect(taskRequests(spec)).toEqual({ cpu: cpu + 10, pods: 1 });
    defaultTaskResources(spec);
    expect(taskRequests(spec)).toEqual({ cpu: cpu + 10, pods: 1 });
  });

  test('a limit replaces the total for quotas, and caps it for usage', () => {
    const resources = { limits: three };
    expect(taskLimits({ resources, containers: [limited], overhead: one })).toEqual({ cpu: 4000 });
    expect(usageCeiling({ resources, containers: [limited, limited] }, 'cpu')).toBe(2000);
    expect(usageCeiling({ resources, containers: [limited, free] }, 'cpu')).toBe(3000);
    expect(usageCeiling({ containers: [limited, free] }, 'cpu')).toBeUndefined();
  });
});

describe('taskHostPorts', () => {
  test('lists a port once if an init container and a main container share it', () => {
    const ports = [{ containerPort: 80, protocol: 'TCP' as const }];
    const containers = [{ ...main('1'), ports }];
    expect(taskHostPorts({ containers, initContainers: [{ ...init('1'), ports }] })).toEqual(['TCP/80']);
  });
});
