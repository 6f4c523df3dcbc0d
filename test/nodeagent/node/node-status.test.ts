import { describe, expect, it } from 'vitest';
import type { Node } from '../../../api/kinds/resources.ts';
import {
  changedStatus,
  missingNodeFields,
  type NodeIdentity,
  nodeLabels,
  nodeSpec,
  nodeStatus,
} from '../../../nodeagent/node/node-status.ts';

const identity: NodeIdentity = {
  name: 'n1',
  address: '10.0.0.1',
  port: 10_250,
  labels: { zone: 'a' },
  allocatable: { cpu: '2', memory: '800Mi', pods: '110' },
  capacity: { cpu: '2', memory: '1Gi', pods: '110' },
  nodeInfo: {} as NodeIdentity['nodeInfo'],
  driver: 'oci',
  driverReason: 'tasks are containers',
};
const state = { conditions: [], images: [{ names: ['busybox:latest'], digest: 'sha256:1', sizeBytes: 7 }] };
const node = (changes: object = {}): Node =>
  ({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'n1' }, spec: {}, status: {}, ...changes }) as Node;

describe('the Node an agent reports', () => {
  it('gets exactly one new heartbeat after the agent restarts', () => {
    const before = nodeStatus(identity, state, {}, 0);
    const restarted = { ...identity, startedMs: 60_400 };
    const first = nodeStatus(restarted, state, before, 60_700);
    expect(first.conditions?.at(-1)).toMatchObject({ lastHeartbeatTime: '1970-01-01T00:01:00Z' });
    expect(changedStatus(first, nodeStatus(restarted, state, first, 70_000))).toBeUndefined();
  });

  it('is Ready, with its address, port, resources and images', () => {
    const status = nodeStatus(identity, state, {}, 0);
    expect(status).toMatchObject({
      allocatable: { cpu: '2' },
      addresses: [{ type: 'InternalIP', address: '10.0.0.1' }, { type: 'Hostname' }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10_250 } },
      images: [{ names: ['busybox:latest'], sizeBytes: 7 }],
    });
    expect(status.conditions?.find(({ type }) => type === 'Ready')?.status).toBe('True');
  });

  it('also has the deprecated beta labels that manifests still select on', () => {
    const labels = { 'topology.kubernetes.io/zone': 'z1' };
    const marks = missingNodeFields(node(), { ...identity, labels }) as { metadata: Node['metadata'] };
    expect(marks.metadata.labels).toMatchObject({
      'kubernetes.io/os': 'linux',
      'beta.kubernetes.io/os': 'linux',
      'failure-domain.beta.kubernetes.io/zone': 'z1',
    });
    expect(marks.metadata.labels).not.toHaveProperty('beta.kubernetes.io/instance-type');
  });

  it('makes extended resources that an operator adds to its capacity allocatable until they are removed', () => {
    const dongle = { 'example.com/dongle': '3' };
    const status = nodeStatus(identity, state, {}, 0);
    const told = { ...status, capacity: { ...status.capacity, ...dongle } };
    const wanted = nodeStatus(identity, state, told, 0);
    expect(changedStatus(told, wanted)).toEqual({ allocatable: { ...identity.allocatable, ...dongle } });
    const takenBack = { ...wanted, capacity: identity.capacity };
    expect(changedStatus(takenBack, nodeStatus(identity, state, takenBack, 0))).toEqual({
      allocatable: { ...identity.allocatable, 'example.com/dongle': null },
    });
  });

  it('has only its healthy devices allocatable, whatever it reported before', () => {
    const gpus = (count: string) => ({ 'example.com/gpu': count });
    const devices = { capacity: gpus('2'), allocatable: gpus('0') };
    expect(nodeStatus(identity, { ...state, devices }, { capacity: gpus('4') }, 0)).toMatchObject(devices);
  });

  it('is written again only when it changed', () => {
    const status = nodeStatus(identity, state, {}, 0);
    expect(changedStatus(status, nodeStatus(identity, state, status, 60_000))).toBeUndefined();
    const lost = { ...status, conditions: [{ type: 'Ready', status: 'Unknown' as const }] };
    expect(changedStatus(lost, nodeStatus(identity, state, lost, 60_000))).toHaveProperty('conditions');
  });

  // Regression test: kubectl showed the heartbeat time as January 1 of year 1.
  it('refreshes its heartbeat time every five minutes', () => {
    const status = nodeStatus(identity, state, {}, 0);
    const later = nodeStatus(identity, state, status, 300_000);
    const heartbeats = ({ conditions = [] }: typeof status) =>
      new Set(conditions.map(({ lastHeartbeatTime }) => lastHeartbeatTime));
    expect(heartbeats(status)).toEqual(new Set(['1970-01-01T00:00:00Z']));
    expect(heartbeats(later)).toEqual(new Set(['1970-01-01T00:05:00Z']));
    expect(later.conditions?.map(({ lastTransitionTime }) => lastTransitionTime)).toEqual(
      status.conditions?.map(({ lastTransitionTime }) => lastTransitionTime),
    );
  });

  it('has the Unconfined condition and taint if it runs tasks as plain processes', () => {
    const unconfined = { ...identity, driver: 'unconfined' as const, driverReason: 'no root' };
    const { conditions } = nodeStatus(unconfined, state, {}, 0);
    expect(conditions).toContainEqual(
      expect.objectContaining({ type: 'Unconfined', status: 'True', message: 'no root' }),
    );
    expect(missingNodeFields(node(), unconfined)).toMatchObject({
      spec: { taints: [{ key: 'gantry.dev/unconfined', effect: 'NoSchedule' }] },
    });
    const labelled = node({ metadata: { name: 'n1', labels: nodeLabels(identity) } });
    expect(missingNodeFields(labelled, { ...unconfined, plainForAll: true })).toBeUndefined();
  });

  it('gets its own labels restored, and keeps labels that others set', () => {
    const marks = missingNodeFields(
      node({ metadata: { name: 'n1', labels: { other: 'x', zone: 'b' } } }),
      identity,
    );
    expect(marks).toMatchObject({ metadata: { labels: { zone: 'a', 'kubernetes.io/hostname': 'n1' } } });
    expect(JSON.stringify(marks)).not.toContain('other');
  });

  it("has the agent's podCIDR unless one is already set", () => {
    const ranged = { ...identity, taskRange: '10.88.1.0/24' };
    const spec = { podCIDR: '10.88.1.0/24', podCIDRs: ['10.88.1.0/24'] };
    expect(nodeSpec(ranged)).toEqual({ taints: [], ...spec });
    expect(missingNodeFields(node(), ranged)).toMatchObject({ spec });
    expect(missingNodeFields(node({ spec: { podCIDR: '10.88.7.0/24' } }), ranged)).toMatchObject({
      spec: {},
    });
  });
});
