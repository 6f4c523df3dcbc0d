/** Tests the explanation of what node pools can do for an unschedulable task. */
import { describe, expect, it } from 'vitest';
import type { Job, NodePool, PersistentVolumeClaim, StorageClass } from '../../../api/kinds/resources.ts';
import { whyNoMachine } from '../../../scheduler/what-if/pool-why.ts';
import { WhatIfCluster } from '../../../scheduler/what-if/what-if-cluster.ts';
import { nodeOf, taskOf } from '../core-cluster.ts';

const nowMs = Date.parse('2030-01-01T00:01:00Z');

function poolOf(name: string, cpu: string, status: Partial<NodePool['status']> = {}): NodePool {
  const template = { cpu, memory: '64Gi', resources: {}, labels: {}, taints: [] };
  const spec = { min: 0, max: 3, warm: 0, cost: 1, template };
  return {
    metadata: { name },
    spec,
    status: { nodes: 0, ready: 0, arriving: 0, ...status },
  } as unknown as NodePool;
}

function why(cpu: string, pools: NodePool[], priority = 100_000): string | undefined {
  const cluster = new WhatIfCluster([nodeOf('n1')], []);
  return whyNoMachine(cluster, taskOf('t', { requests: { cpu }, priority }), { pools, nowMs });
}

describe('the explanation for an unschedulable task', () => {
  it('names the pool that is provisioning a machine, and the request time', () => {
    const machines = [{ id: 'big-1', phase: 'Arriving' as const, since: '2030-01-01T00:00:20Z' }];
    expect(why('8', [poolOf('small', '4'), poolOf('big', '16', { arriving: 1, machines })])).toBe(
      'waiting for a new machine from node pool "big", requested at 2030-01-01T00:00:20Z (40 s ago)',
    );
  });

  it.each([
    [{ wanted: 3 }, 'node pool "big" could run this task, but is at its maximum size (3); raise spec.max'],
    [{ wanted: 1 }, 'node pool "big" can run this task and will start provisioning a machine within seconds'],
    [
      {
        retryTime: '2030-01-01T00:05:00Z',
        conditions: [{ type: 'Provisioned', status: 'False' as const, message: 'out of stock' }],
      },
      'node pool "big" could run this task, but provisioning failed: out of stock; retrying at 2030-01-01T00:05:00Z',
    ],
  ])('says why no machine is being provisioned: %j', (status, said) => {
    expect(why('8', [poolOf('big', '16', status as Partial<NodePool['status']>)])).toBe(said);
  });

  it('summarizes a hundred pools in one line', () => {
    const pools = Array.from({ length: 100 }, (_, at) =>
      poolOf(`p${at}`, '16', { wanted: at === 7 ? 0 : 3 }),
    );
    expect(why('32', pools)).toBe(
      'no node pool can run this task: p0, p1, p2, p3, p4 and 95 more (insufficient cpu)',
    );
    expect(why('8', pools)).toMatch(
      /^node pool "p7" can run this task and will start provisioning[^;]*(;[^;]*; raise spec\.max){2}; 97 more node pools could run this task$/,
    );
  });

  it('names the PerNode jobs that leave too little of a new machine', () => {
    const perNode = (name: string, nodeSelector = {}) => {
      const template = { spec: taskOf(name, { requests: { cpu: '600m' }, nodeSelector }).spec };
      return {
        metadata: { namespace: 'default', name },
        spec: { type: 'PerNode', template },
      } as unknown as Job;
    };
    const cluster = new WhatIfCluster([], [], { jobs: [perNode('agent'), perNode('gpu', { gpu: 'yes' })] });
    const of = (cpu: string) =>
      whyNoMachine(cluster, taskOf('t', { requests: { cpu } }), { pools: [poolOf('small', '1')], nowMs });
    expect(of('400m')).toMatch(/^node pool "small" can run this task/);
    expect(of('401m')).toBe(
      'no node pool can run this task: small (insufficient cpu beside the DaemonSets and PerNode jobs on each machine: default/agent)',
    );
  });

  it("counts a new claim against the disk in the pool's template", () => {
    const spec = { accessModes: [], resources: { requests: { storage: '2Gi' } }, storageClassName: 'local' };
    const claim = { kind: 'PersistentVolumeClaim', metadata: { namespace: 'default', name: 'data' }, spec };
    const local = { kind: 'StorageClass', metadata: { name: 'local' }, provisioner: 'gantry.dev/local' };
    const claims = {
      claims: [claim as unknown as PersistentVolumeClaim],
      volumes: [],
      classes: [local as StorageClass],
    };
    const task = taskOf('t', { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] });
    const pool = poolOf('small', '1');
    const answer = () => whyNoMachine(new WhatIfCluster([], [], { claims }), task, { pools: [pool], nowMs });
    expect(answer()).toMatch(/^node pool "small" can run this task/);
    pool.spec.template.resources = { 'ephemeral-storage': '1Gi' };
    expect(answer()).toBe(
      'no node pool can run this task: small (insufficient ephemeral-storage for volumes)',
    );
  });

  it('says why no pool would help', () => {
    expect(why('32', [poolOf('small', '4'), poolOf('big', '16')])).toBe(
      'no node pool can run this task: small, big (insufficient cpu)',
    );
    expect(why('8', [poolOf('big', '16')], -1)).toMatch(/^best-effort tasks use only spare capacity/);
    expect(why('8', [])).toBeUndefined();
  });
});
