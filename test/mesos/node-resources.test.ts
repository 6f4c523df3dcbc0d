import { describe, expect, it } from 'vitest';
import type { Node, Task } from '../../api/kinds/resources.ts';
import { isOffered, nodeResourcesOf } from '../../mesos/node-resources.ts';

const ready = { type: 'Ready', status: 'True' };

function node(changes: { spec?: object; conditions?: object[] } = {}): Node {
  return {
    metadata: { name: 'n1' },
    spec: changes.spec ?? {},
    status: {
      allocatable: { cpu: '4', memory: '8Gi', pods: '10' },
      conditions: changes.conditions ?? [ready],
    },
  } as never;
}

function task(phase: string, requests: object, ports: object[] = []): Task {
  return { spec: { containers: [{ resources: { requests }, ports }] }, status: { phase } } as never;
}

describe("a node's offerable resources", () => {
  it('exclude the requests and host ports of tasks that have not ended', () => {
    const tasks = [
      task('Running', { cpu: '500m', memory: '1Gi' }, [{ protocol: 'TCP', hostPort: 31_002 }]),
      task('Pending', { cpu: '1' }, [{ protocol: 'UDP', hostPort: 31_000, hostIP: '10.0.0.7' }]),
      task('Succeeded', { cpu: '2' }, [{ protocol: 'TCP', hostPort: 31_005 }]),
    ];
    const { free, ports } = nodeResourcesOf(node(), tasks);
    expect(free).toEqual({ cpu: 2500, memory: 7 * 1024 ** 3, pods: 8 });
    expect(ports).toEqual([
      { begin: 31_001, end: 31_001 },
      { begin: 31_003, end: 32_000 },
    ]);
  });

  it.each([
    ['open', {}, true],
    ['cordoned', { spec: { unschedulable: true } }, false],
    ['tainted', { spec: { taints: [{ key: 'a', effect: 'NoSchedule' }] } }, false],
    ['better avoided', { spec: { taints: [{ key: 'a', effect: 'PreferNoSchedule' }] } }, true],
    ['silent', { conditions: [{ type: 'Ready', status: 'Unknown' }] }, false],
  ])('on a node that is %s (%j) are offered: %s', (_, changes, offered) =>
    expect(isOffered(node(changes))).toBe(offered),
  );
});
