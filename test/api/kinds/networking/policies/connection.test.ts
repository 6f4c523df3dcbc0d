/**
 * Checks the examples of https://kubernetes.io/docs/concepts/services-networking/network-policies/ as a
 * connectivity matrix of source, destination and port.
 */
import { describe, expect, it } from 'vitest';
import {
  type ConnectionEndpoint,
  evaluateConnection,
} from '../../../../../api/kinds/networking/policies/connection.ts';
import type { NetworkPolicy, Protocol } from '../../../../../api/kinds/networking/policies/network-policy.ts';
import { networkPolicyKind } from '../../../../../api/kinds/networking/policies/network-policy.ts';
import type { Task } from '../../../../../api/kinds/resources.ts';

const namespaces: Record<string, Record<string, string>> = {
  default: { 'kubernetes.io/metadata.name': 'default' },
  mine: { 'kubernetes.io/metadata.name': 'mine', project: 'myproject', user: 'alice' },
  other: { 'kubernetes.io/metadata.name': 'other', namespace: 'frontend' },
};

let last = 0;

function pod(namespace: string, labels: Record<string, string>, spec: object = {}): ConnectionEndpoint {
  const address = `10.64.0.${++last}`;
  const task = {
    metadata: { namespace, name: address, labels },
    spec: {
      hostNetwork: false,
      containers: [{ ports: [{ name: 'http', containerPort: 8000 + last, protocol: 'TCP' }] }],
      ...spec,
    },
    status: { phase: 'Running', addresses: [address], hostIP: '192.168.0.1' },
  } as unknown as Task;
  return { address, task, namespaceLabels: namespaces[namespace] ?? {} };
}

const parties = {
  db: pod('default', { role: 'db' }),
  frontend: pod('default', { role: 'frontend' }),
  client: pod('default', { role: 'client' }),
  mineClient: pod('mine', { role: 'client' }),
  mineOther: pod('mine', {}),
  otherFrontend: pod('other', { role: 'frontend' }),
  near: { address: '172.17.0.9' },
  hole: { address: '172.17.1.9' },
  store: { address: '10.0.0.7' },
  node: { address: '192.168.0.1' },
  otherNode: { address: '192.168.0.2' },
} satisfies Record<string, ConnectionEndpoint>;
type Name = keyof typeof parties;

function policy(spec: NetworkPolicy['spec'], name = 'p'): NetworkPolicy {
  const made = { metadata: { namespace: 'default', name }, spec: { ...spec } } as NetworkPolicy;
  networkPolicyKind.strategy?.applyDefaults?.(made);
  expect(networkPolicyKind.strategy?.validate?.(made) ?? []).toEqual([]);
  return made;
}

const may = (
  policies: NetworkPolicy[],
  from: Name,
  to: Name,
  port = 80,
  protocol: Protocol = 'TCP',
): boolean => evaluateConnection({ from: parties[from], to: parties[to], port, protocol }, policies).allowed;

/** Returns the sources that may connect to `to`. */
const reaching = (policies: NetworkPolicy[], to: Name, port?: number): Name[] =>
  (Object.keys(parties) as Name[]).filter((from) => from !== to && may(policies, from, to, port));
const reachedBy = (policies: NetworkPolicy[], from: Name, port?: number): Name[] =>
  (Object.keys(parties) as Name[]).filter((to) => from !== to && may(policies, from, to, port));
const everybodyBut = (...names: Name[]): Name[] =>
  (Object.keys(parties) as Name[]).filter((name) => !names.includes(name));

describe('test-network-policy', () => {
  const policies = [
    policy({
      podSelector: { matchLabels: { role: 'db' } },
      policyTypes: ['Ingress', 'Egress'],
      ingress: [
        {
          from: [
            { ipBlock: { cidr: '172.17.0.0/16', except: ['172.17.1.0/24'] } },
            { namespaceSelector: { matchLabels: { project: 'myproject' } } },
            { podSelector: { matchLabels: { role: 'frontend' } } },
          ],
          ports: [{ protocol: 'TCP', port: 6379 }],
        },
      ],
      egress: [{ to: [{ ipBlock: { cidr: '10.0.0.0/24' } }], ports: [{ protocol: 'TCP', port: 5978 }] }],
    }),
  ];

  it('allows ingress from the listed peers on the listed port, and from the node', () => {
    expect(reaching(policies, 'db', 6379)).toEqual([
      'frontend',
      'mineClient',
      'mineOther',
      'near',
      'node',
    ] satisfies Name[]);
    expect(reaching(policies, 'db', 6380)).toEqual(['node']);
    expect(may(policies, 'frontend', 'db', 6379, 'UDP')).toBe(false);
  });

  it('allows egress to the listed addresses on the listed port, and to the node', () => {
    expect(reachedBy(policies, 'db', 5978)).toEqual(['store', 'node']);
    expect(reachedBy(policies, 'db', 80)).toEqual(['node']);
  });

  it('does not affect pods that it does not select', () => {
    expect(reaching(policies, 'client')).toEqual(everybodyBut('client', 'db'));
  });

  it('reports which rule decided the connection', () => {
    const connection = { from: parties.frontend, to: parties.db, port: 6379, protocol: 'TCP' } as const;
    expect(evaluateConnection(connection, policies).sides).toMatchObject([
      { why: 'NotSelected' },
      { why: 'Rule', by: { policy: 'default/p', rule: 'ingress[0]' } },
    ]);
    expect(evaluateConnection({ ...connection, port: 1 }, policies).sides[1]).toMatchObject({
      allowed: false,
      policies: ['default/p'],
    });
  });
});

describe('pod and namespace selectors', () => {
  const alice = { namespaceSelector: { matchLabels: { user: 'alice' } } };
  const client = { podSelector: { matchLabels: { role: 'client' } } };
  const db = { podSelector: { matchLabels: { role: 'db' } } };

  it.each<[string, object[], Name[]]>([
    ['in one entry both have to hold', [{ ...alice, ...client }], ['mineClient', 'node']],
    ['in two entries one is enough', [alice, client], ['client', 'mineClient', 'mineOther', 'node']],
    [
      'find namespaces by their name, and by expressions',
      [
        { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'mine' } } },
        {
          namespaceSelector: {
            matchExpressions: [{ key: 'namespace', operator: 'In', values: ['frontend'] }],
          },
        },
      ],
      ['mineClient', 'mineOther', 'otherFrontend', 'node'],
    ],
    [
      'find all pods of all namespaces when they are empty, and no external address',
      [{ namespaceSelector: {} }],
      ['frontend', 'client', 'mineClient', 'mineOther', 'otherFrontend', 'node'],
    ],
    ['find all pods of the policy’s own namespace', [{ podSelector: {} }], ['frontend', 'client', 'node']],
  ])('%s', (_what, from, expected) => {
    expect(reaching([policy({ ...db, ingress: [{ from }] })], 'db')).toEqual(expected);
  });
});

describe('default policies', () => {
  const denyIn = policy({ podSelector: {}, policyTypes: ['Ingress'] }, 'deny-in');
  const denyOut = policy({ podSelector: {}, policyTypes: ['Egress'] }, 'deny-out');

  it('deny all ingress', () => {
    expect(reaching([denyIn], 'db')).toEqual(['node']);
    expect(reaching([denyIn], 'mineOther')).toEqual(everybodyBut('mineOther'));
    expect(reachedBy([denyIn], 'db')).toEqual(everybodyBut('db', 'frontend', 'client'));
  });

  it('allow all ingress, even if another policy denies it', () => {
    expect(reaching([denyIn, policy({ ingress: [{}] })], 'db')).toEqual(everybodyBut('db'));
  });

  it('deny all egress', () => {
    expect(reachedBy([denyOut], 'db')).toEqual(['node']);
    expect(reaching([denyOut], 'db')).toEqual(everybodyBut('db', 'frontend', 'client'));
  });

  it('allow all egress, even if another policy denies it', () => {
    const allow = policy({ egress: [{}], policyTypes: ['Egress'] });
    expect(reachedBy([denyOut, allow], 'db')).toEqual(everybodyBut('db'));
  });

  it('deny all', () => {
    const deny = policy({ podSelector: {}, policyTypes: ['Ingress', 'Egress'] });
    expect([reaching([deny], 'db'), reachedBy([deny], 'db')]).toEqual([['node'], ['node']]);
  });

  it('apply only to ingress if policyTypes is unset, unless they have egress rules', () => {
    expect(reachedBy([policy({})], 'db')).toEqual(everybodyBut('db', 'frontend', 'client'));
    expect(reachedBy([policy({ egress: [{ to: [{ ipBlock: { cidr: '10.0.0.7/32' } }] }] })], 'db')).toEqual([
      'store',
      'node',
    ]);
  });

  it('never block a task from connecting to itself', () => {
    expect(may([denyIn, denyOut], 'db', 'db')).toBe(true);
  });
});

describe('policy ports', () => {
  it('are a range up to endPort', () => {
    const to = [{ ipBlock: { cidr: '10.0.0.0/24' } }];
    const policies = [policy({ egress: [{ to, ports: [{ port: 32_000, endPort: 32_768 }] }] })];
    const ports = [31_999, 32_000, 32_768, 32_769];
    expect(ports.map((port) => may(policies, 'db', 'store', port))).toEqual([false, true, true, false]);
  });

  it('resolve a port name against the destination pod', () => {
    const [inwards, outwards] = [
      policy({ ingress: [{ ports: [{ port: 'http' }] }] }),
      policy({ egress: [{ to: [{ podSelector: {} }], ports: [{ port: 'http' }] }] }),
    ];
    expect([may([inwards], 'client', 'db', 8001), may([inwards], 'client', 'db', 8003)]).toEqual([
      true,
      false,
    ]);
    const open = policy({ ingress: [{}] });
    expect(may([outwards, open], 'db', 'client', 8003)).toBe(true);
    expect(may([outwards, open], 'db', 'client', 8001)).toBe(false);
    expect(may([outwards, open], 'db', 'mineClient', 8004)).toBe(false);
  });
});

it('network policies do not apply to a task that uses the host network', () => {
  const shared = pod('default', { role: 'frontend' }, { hostNetwork: true });
  const closed = policy({ podSelector: {} });
  const connection = { port: 80, protocol: 'TCP' } as const;
  expect(evaluateConnection({ ...connection, from: parties.db, to: shared }, [closed])).toMatchObject({
    allowed: true,
    sides: [{}, { why: 'SharedNetwork' }],
  });
});
