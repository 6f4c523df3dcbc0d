import { expect, it } from 'vitest';
import type { Lease, Node, Service } from '../../../api/kinds/resources.ts';
import { serviceRangeAnnotation } from '../../../api/kinds/services/service-labels.ts';
import {
  judgeNodeAddresses,
  judgeNodeClocks,
  judgeNodes,
  judgeVersions,
} from '../../../cluster/doctor/check-cluster.ts';
import type { Finding } from '../../../cluster/doctor/finding.ts';

const version = 'v1.34.0+gantry.0.1.0.aaaaaaa';
const ready = { type: 'Ready', status: 'True' };

function node(name: string, status: object = {}, spec: object = {}): Node {
  const usual = {
    conditions: [ready],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    nodeInfo: { kubeletVersion: version },
  };
  return { metadata: { name }, spec, status: { ...usual, ...status } } as Node;
}

const lines = (findings: readonly Finding[]): string[] =>
  findings.map(({ status, message }) => `${status}: ${message}`);

it('agents and a command of another build are reported', () => {
  const old = { nodeInfo: { kubeletVersion: 'v1.34.0+gantry.0.1.0.bbbbbbb' } };
  expect(judgeVersions([node('n1')], { server: version, client: 'v0.1.0+aaaaaaa' })).toMatchObject([
    { status: 'ok' },
  ]);
  expect(
    lines(judgeVersions([node('n1'), node('n2', old)], { server: version, client: 'v0.2.0+c' })),
  ).toEqual([
    expect.stringMatching(/^warning: node n2: the agent is \S+bbbbbbb, but/),
    expect.stringMatching(/^warning: this command is v0.2.0\+c, but/),
  ]);
});

it('nodes with the same problem share one finding', () => {
  const lost = { conditions: [{ type: 'Ready', status: 'Unknown', message: 'no heartbeat' }] };
  const noDns = {
    conditions: [ready, { type: 'ServiceNames', status: 'False', message: 'port 53 is taken' }],
  };
  const nodes = [...'abcdefg'].map((name) => node(name, lost));
  expect(lines(judgeNodes([...nodes, node('h', noDns), node('i')]))).toEqual([
    'failure: nodes a, b, c, d, e and 2 more: not Ready: no heartbeat',
    'warning: node h: ServiceNames=False: port 53 is taken',
  ]);
});

it("a node whose address is in the Service range or in another node's subnet is a failure", () => {
  const at = (address: string) => ({ addresses: [{ type: 'InternalIP', address }] });
  const service = {
    metadata: { annotations: { [serviceRangeAnnotation]: '10.96.0.0/16' } },
  } as unknown as Service;
  const nodes = [
    node('n1', at('10.0.0.1'), { podCIDRs: ['10.64.0.0/24'] }),
    node('n2', at('10.96.0.9')),
    node('n3', at('10.64.0.9')),
  ];
  expect(lines(judgeNodeAddresses(nodes, service))).toEqual([
    "failure: node n2: the machine's address is in the Service range 10.96.0.0/16",
    "failure: node n3: the machine's address is in 10.64.0.0/24, the task subnet of node n1",
  ]);
});

it("a node's clock is read from its Lease, allowing for the time since the renewal", () => {
  const nowMs = 1_000_000;
  const offsets = { ahead: 60, recent: -19, behind: -90 };
  const leases = Object.entries(offsets).map(([name, seconds]) => ({
    metadata: { name },
    spec: { renewTime: new Date(nowMs + seconds * 1000).toISOString(), leaseDurationSeconds: 20 },
  })) as Lease[];
  const nodes = Object.keys(offsets).map((name) => node(name));
  expect(lines(judgeNodeClocks(nodes, leases, nowMs))).toEqual([
    "warning: node ahead: the clock is about 60 s ahead of this machine's",
    "warning: node behind: the clock is about 90 s behind this machine's",
  ]);
});
