/**
 * Typed clients, such as client-go, omit empty fields when they write an object back. That must not count as
 * a change.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestServer } from '../test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

type Json = Record<string, unknown>;

const core = '/api/v1/namespaces/default';
const container = { name: 'main', image: 'busybox', tty: false, stdin: false, args: [], command: [] };
const podSpec = {
  hostNetwork: false,
  hostPID: false,
  automountServiceAccountToken: false,
  imagePullSecrets: [],
  nodeSelector: {},
  containers: [{ ...container, ports: [{ containerPort: 80, hostPort: 0, name: '', hostIP: '' }] }],
  volumes: [{ name: 'v', emptyDir: { medium: '' } }],
};

const rows: [string, Json][] = [
  [`${core}/pods`, { spec: podSpec }],
  [`${core}/configmaps`, { data: {}, immutable: false }],
  [`${core}/serviceaccounts`, { automountServiceAccountToken: false, secrets: [] }],
  [
    `${core}/services`,
    {
      spec: {
        publishNotReadyAddresses: false,
        loadBalancerIP: '',
        selector: {},
        ports: [{ name: '', port: 80 }],
      },
    },
  ],
  [
    `${core}/persistentvolumeclaims`,
    { spec: { accessModes: ['ReadWriteOnce'], volumeName: '', resources: { requests: { storage: '1Gi' } } } },
  ],
  ['/api/v1/nodes', { spec: { unschedulable: false, taints: [] } }],
  ['/apis/scheduling.k8s.io/v1/priorityclasses', { value: 7, globalDefault: false, description: '' }],
];

/** Fields that are pointers in Go, so that false differs from unset. */
const pointers = new Set(['automountServiceAccountToken', 'immutable']);

/** Returns the value as Go would serialize it after reading it, with empty fields omitted. */
function asGoWritesIt(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(asGoWritesIt);
  if (typeof value !== 'object' || value === null) return value;
  const members = Object.entries(value).map(([name, member]): [string, unknown] => [
    name,
    asGoWritesIt(member),
  ]);
  return Object.fromEntries(members.filter(([name, member]) => pointers.has(name) || !isLeftOut(member)));
}

function isLeftOut(value: unknown): boolean {
  return value === false || value === 0 || value === '' || (Array.isArray(value) && value.length === 0);
}

describe('an object written back without its empty fields', () => {
  test.each(rows)('is the same object: %s', async (path, fields) => {
    const created = await server.post(path, { metadata: { name: 'typed', labels: {} }, ...fields });
    expect(created.status, JSON.stringify(created.body)).toBe(201);
    const written = asGoWritesIt(created.body) as Json;
    const { status, body } = await server.put(`${path}/typed`, written);
    expect(status, JSON.stringify(body)).toBe(200);
    expect(body).toEqual(created.body);
  });

  test('can add a label, as controllers do to Pods', async () => {
    const { body } = await server.get(`${core}/pods/typed`);
    const written = asGoWritesIt(body) as { metadata: Json };
    written.metadata['labels'] = { seen: 'yes' };
    const answer = await server.put(`${core}/pods/typed`, written);
    expect(answer.status).toBe(200);
    expect(answer.body.metadata.labels).toEqual({ seen: 'yes' });
    expect(answer.body.spec).toEqual(body.spec);
  });

  test('loses an omitted field if unset differs from empty for that field', async () => {
    const { body } = await server.get(`${core}/serviceaccounts/typed`);
    const { automountServiceAccountToken: _gone, ...others } = body;
    const answer = await server.put(`${core}/serviceaccounts/typed`, others);
    expect(answer.body).not.toHaveProperty('automountServiceAccountToken');
  });
});
