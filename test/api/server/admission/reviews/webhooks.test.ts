/** Admission webhooks: the requests that they receive, the effect of their responses, and their failures. */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../../lib/clock.ts';
import { eventually } from '../../../../kit/eventually.ts';
import {
  configMapDraft,
  configMaps,
  jobDraft,
  jobs,
  nodeUser,
  TestServer,
  taskDraft,
  tasks,
} from '../../test-server.ts';
import { type HookServer, patches, respondsWith, startHookServer } from './hook-server.ts';

const configurations = '/apis/admissionregistration.k8s.io/v1';
const allow = respondsWith({ allowed: true });
const patch = (value: unknown): string => Buffer.from(JSON.stringify(value)).toString('base64');
const label = (name: string) => patches({ op: 'add', path: '/metadata/labels', value: { [name]: 'yes' } });

let server: TestServer;
let hooks: HookServer;
beforeAll(async () => {
  server = await TestServer.start();
  hooks = await startHookServer({
    allow,
    speak: respondsWith({ allowed: true, warnings: ['careful'], auditAnnotations: { a: 'b' } }),
    deny: respondsWith({ allowed: false }),
    'deny-message': respondsWith({ allowed: false, status: { message: 'no way' } }),
    'deny-code': respondsWith({ allowed: false, status: { code: 418, message: 'no way', reason: 'Teapot' } }),
    'deny-reason': respondsWith({ allowed: false, status: { reason: 'NotToday' } }),
    'other-uid': respondsWith({ uid: 'x', allowed: true }),
    'other-kind': respondsWith({ allowed: true }, { apiVersion: 'v1', kind: 'Pod' }),
    'no-response': ({ apiVersion, kind }, answer) => void answer.end(JSON.stringify({ apiVersion, kind })),
    'no-type': respondsWith({ allowed: true, patch: patch([]) }),
    'no-patch': respondsWith({ allowed: true, patchType: 'JSONPatch' }),
    'no-list': respondsWith({ allowed: true, patchType: 'JSONPatch', patch: patch({ a: 1 }) }),
    'other-type': respondsWith({ allowed: true, patchType: 'MergePatch', patch: patch({}) }),
    misfit: patches({ op: 'remove', path: '/data/none' }),
    text: (_review, answer) => void answer.end('<html>'),
    deep: (_review, answer) => void answer.end('['.repeat(100_000)),
    broken: (_review, answer) => void answer.writeHead(500).end('broken'),
    none: (_review, answer) => void answer.writeHead(404).end(),
    moved: (_review, answer) => void answer.writeHead(302, { location: '/allow' }).end(),
    cut: (_review, answer) => void answer.destroy(),
    silent: () => {},
    label: label('a'),
    other: label('b'),
    invalid: patches({ op: 'add', path: '/data', value: { 'a b': 'c' } }),
    unknown: patches({ op: 'add', path: '/nope', value: 1 }),
    namespace: patches({ op: 'replace', path: '/metadata/namespace', value: 'other' }),
    kind: patches({ op: 'replace', path: '/kind', value: 'Secret' }),
    replicas: patches({ op: 'replace', path: '/spec/replicas', value: 7 }),
    limit: patches({ op: 'add', path: '/spec/containers/0/resources/limits', value: { cpu: '1' } }),
    shared: patches({ op: 'add', path: '/spec/resources', value: { limits: { memory: '1Gi' } } }),
    sidecar: patches(
      { op: 'add', path: '/spec/containers/-', value: { name: 'proxy', image: 'busybox' } },
      { op: 'add', path: '/spec/os', value: { name: 'linux' } },
    ),
  });
});
afterAll(async () => {
  await server.close();
  await hooks.close();
});
afterEach(async () => {
  for (const plural of ['mutatingwebhookconfigurations', 'validatingwebhookconfigurations'])
    await server.delete(`${configurations}/${plural}`);
  hooks.seen.length = 0;
});

type Kind = 'Mutating' | 'Validating';
const rule = (resources: string[], more: object = {}) => ({
  apiGroups: ['*'],
  apiVersions: ['*'],
  operations: ['*'],
  resources,
  ...more,
});

function webhook(path: string, more: object = {}) {
  return {
    name: 'w.example.com',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    rules: [rule(['configmaps'])],
    clientConfig: { url: `${hooks.url}/${path}`, caBundle: hooks.caBundle },
    ...more,
  };
}

async function setUp(kind: Kind, name: string, ...webhooks: object[]): Promise<void> {
  const plural = `${kind.toLowerCase()}webhookconfigurations`;
  const { status, body } = await server.post(`${configurations}/${plural}`, { metadata: { name }, webhooks });
  expect(status, JSON.stringify(body)).toBe(201);
}

let made = 0;
const create = () => server.post(configMaps, configMapDraft(`m${made++}`, { x: 'y' }));

describe('a webhook', () => {
  it('receives the same request as in Kubernetes, and can return warnings', async () => {
    await setUp('Validating', 'v', webhook('speak'));
    const { status, headers, body } = await create();
    expect({ status, warning: headers['warning'] }).toEqual({ status: 201, warning: ['299 - "careful"'] });
    const resource = { group: '', version: 'v1', resource: 'configmaps' };
    const kind = { group: '', version: 'v1', kind: 'ConfigMap' };
    expect(hooks.seen).toEqual([
      {
        uid: expect.any(String),
        kind,
        resource,
        requestKind: kind,
        requestResource: resource,
        name: body.metadata.name,
        namespace: 'default',
        operation: 'CREATE',
        dryRun: false,
        userInfo: { username: 'gantry-admin', groups: ['system:masters', 'system:authenticated'] },
        object: expect.objectContaining({ data: { x: 'y' }, kind: 'ConfigMap', apiVersion: 'v1' }),
        oldObject: null,
        options: { kind: 'CreateOptions', apiVersion: 'meta.k8s.io/v1' },
      },
    ]);
  });

  it('patches the normal form of a Pod, and its task keeps the zeros that this form lacks', async () => {
    await setUp('Mutating', 'm', webhook('limit', { rules: [rule(['pods'])] }));
    const spec = { hostNetwork: false, containers: [{ name: 'main', image: 'busybox' }] };
    const { body } = await server.post(tasks, { metadata: { name: 'limited' }, spec });
    expect(hooks.seen[0]).not.toHaveProperty('object.spec.hostNetwork');
    expect(body.spec).toMatchObject({
      hostNetwork: false,
      containers: [{ resources: { limits: { cpu: '1' } } }],
    });
  });

  it('sees the default service account of a Pod, which sidecar injectors need', async () => {
    await setUp('Mutating', 'm', webhook('allow', { rules: [rule(['pods'])] }));
    const spec = { containers: [{ name: 'main', image: 'busybox' }] };
    await server.post('/api/v1/namespaces/default/pods', { metadata: { name: 'with-account' }, spec });
    expect(hooks.seen[0]).toMatchObject({ object: { spec: { serviceAccountName: 'default' } } });
  });

  it.each([
    ['deny', 400, 'admission webhook "w.example.com" denied the request without explanation'],
    ['deny-message', 400, 'admission webhook "w.example.com" denied the request: no way'],
    ['deny-code', 418, 'admission webhook "w.example.com" denied the request: no way'],
    ['deny-reason', 400, 'admission webhook "w.example.com" denied the request: NotToday'],
  ])('can deny the request (%s)', async (path, code, message) => {
    for (const kind of ['Mutating', 'Validating'] as const) {
      await setUp(kind, kind.toLowerCase(), webhook(path));
      const { status, body } = await create();
      expect({ status, body }).toMatchObject({ status: code, body: { kind: 'Status', code, message } });
    }
  });

  const received = 'received invalid webhook response: ';
  const called = 'failed to call webhook: ';
  it.each([
    ['other-uid', `${received}expected response.uid=`],
    [
      'other-kind',
      `${received}expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got v1, Kind=Pod`,
    ],
    ['no-response', `${received}webhook response was absent`],
    ['no-type', `${received}webhook returned response.patch but not response.patchType`],
    ['no-patch', `${received}webhook returned response.patchType but not response.patch`],
    ['no-list', 'received undecodable patch in webhook response: a JSON patch must be a list'],
    ['other-type', 'unsupported patch type "MergePatch"'],
    ['text', `${called}cannot decode the response`],
    ['deep', `${called}cannot decode the response`],
    ['broken', `${called}an error on the server ("broken") has prevented the request from succeeding`],
    ['none', `${called}the server could not find the requested resource`],
    ['moved', `${called}the server responded with HTTP status 302: redirects are not followed`],
    ['cut', `${called}Post "https://127.0.0.1:`],
  ])(
    'with an invalid response fails the request, unless failurePolicy is Ignore (%s)',
    async (path, message) => {
      await setUp('Mutating', 'c', webhook(path));
      const { status, body } = await create();
      expect(status).toBe(500);
      expect(body.message).toContain(
        `Internal error occurred: failed calling webhook "w.example.com": ${message}`,
      );
      await server.delete(`${configurations}/mutatingwebhookconfigurations/c`);
      await setUp('Mutating', 'c', webhook(path, { failurePolicy: 'Ignore' }));
      expect((await create()).status).toBe(201);
    },
  );

  it('cannot return a patch if it is a validating webhook', async () => {
    await setUp('Validating', 'v', webhook('label'));
    expect((await create()).body.message).toContain('validating webhook may not return response.patch');
  });

  it('must present a certificate signed by its caBundle', async () => {
    const other = await startHookServer({ allow });
    const clientConfig = { url: `${other.url}/allow`, caBundle: hooks.caBundle };
    await setUp('Validating', 'v', webhook('', { clientConfig }));
    expect((await create()).body.message).toMatch(/failed to call webhook: Post .*certificate/);
    expect(other.seen).toEqual([]);
    await other.close();
  });

  it('times out after timeoutSeconds', async () => {
    const clock = new VirtualClock();
    const own = await TestServer.start({ clock });
    const silent = webhook('silent', { timeoutSeconds: 3 });
    await own.post(`${configurations}/validatingwebhookconfigurations`, {
      metadata: { name: 'v' },
      webhooks: [silent],
    });
    const answer = own.post(configMaps, configMapDraft('late'));
    await eventually('the webhook is asked', () => hooks.seen.length === 1);
    clock.advance(3000);
    expect((await answer).body.message).toContain('/silent?timeout=3s": context deadline exceeded');
    await own.close();
  });
});

describe("a webhook's patch", () => {
  it('is stored, and later webhooks see it', async () => {
    await setUp('Mutating', 'b', webhook('other'));
    await setUp('Mutating', 'a', webhook('label', { reinvocationPolicy: 'IfNeeded' }));
    await setUp('Validating', 'v', webhook('allow'));
    const { body } = await create();
    expect(body.metadata.labels).toEqual({ a: 'yes' });
    expect(hooks.seen.map(({ object }) => object.metadata.labels)).toEqual([
      undefined,
      { a: 'yes' },
      { b: 'yes' },
      { a: 'yes' },
    ]);
  });

  it.each([
    ['invalid', 422, 'data[a b]: Invalid value'],
    ['misfit', 500, 'Internal error occurred: '],
    [
      'namespace',
      400,
      'the namespace of the provided object does not match the namespace sent on the request',
    ],
    ['kind', 400, 'the object is a v1 Secret'],
  ])('is validated like any other write (%s)', async (path, code, message) => {
    await setUp('Mutating', 'c', webhook(path));
    const { status, body } = await create();
    expect({ status, message: body.message }).toEqual({
      status: code,
      message: expect.stringContaining(message),
    });
  });

  it('may add unknown fields, which are dropped', async () => {
    await setUp('Mutating', 'c', webhook('unknown'));
    const { status, body } = await create();
    expect({ status, nope: body.nope }).toEqual({ status: 201, nope: undefined });
  });

  it('applies to updates and the scale subresource, but not to deletions', async () => {
    await server.post(jobs, jobDraft('web'));
    await setUp('Mutating', 'c', webhook('replicas', { rules: [rule(['jobs/scale'])] }));
    const scaled = await server.mergePatch(`${jobs}/web/scale`, { spec: { replicas: 3 } });
    expect(scaled.body.spec).toEqual({ replicas: 7 });
    expect(hooks.seen).toMatchObject([
      {
        kind: { group: 'autoscaling', version: 'v1', kind: 'Scale' },
        resource: { resource: 'jobs' },
        subResource: 'scale',
        operation: 'UPDATE',
        object: { kind: 'Scale', spec: { replicas: 3 } },
        oldObject: { spec: { replicas: 2 } },
      },
    ]);
    expect((await server.get(`${jobs}/web`)).body.spec.replicas).toBe(7);
    await create();
    await setUp('Mutating', 'd', webhook('label'));
    const url = `${configMaps}/m${made - 1}`;
    expect((await server.mergePatch(url, { data: { x: 'z' } })).body).toMatchObject({
      metadata: { labels: { a: 'yes' } },
      data: { x: 'z' },
    });
    const { status, body } = await server.delete(url);
    expect({ status, message: body.message }).toEqual({
      status: 500,
      message:
        'Internal error occurred: admission webhook "w.example.com" attempted to modify the object, which is not supported for this operation',
    });
  });
});

describe('a webhook is called', () => {
  const asked = async (more: object, act: () => Promise<unknown> = create): Promise<number> => {
    await setUp('Validating', 'v', webhook('allow', more));
    await act();
    return hooks.seen.length;
  };

  it.each([
    ['another operation', { rules: [rule(['*'], { operations: ['UPDATE'] })] }, 0],
    ['another group', { rules: [rule(['*'], { apiGroups: ['apps'] })] }, 0],
    ['another scope', { rules: [rule(['*'], { scope: 'Cluster' })] }, 0],
    ['subresources', { rules: [rule(['configmaps/status'])] }, 0],
    ['everything', { rules: [rule(['*/*'])] }, 1],
    ['labels that it lacks', { objectSelector: { matchLabels: { a: 'b' } } }, 0],
    ['another namespace', { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'x' } } }, 0],
    [
      'its namespace',
      { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'default' } } },
      1,
    ],
    ['a condition that holds', { matchConditions: [{ name: 'a', expression: 'object.data.x == "y"' }] }, 1],
    [
      'one that does not',
      { matchConditions: [{ name: 'a', expression: 'request.userInfo.username == "x"' }] },
      0,
    ],
  ])('only when the request matches its rules: %s', async (_what, more, times) => {
    expect(await asked(more)).toBe(times);
  });

  it('unless a match condition fails to evaluate, which denies the request', async () => {
    const matchConditions = [{ name: 'a', expression: 'object.spec.x == 1' }];
    await setUp('Validating', 'v', webhook('allow', { matchConditions }));
    expect(await create()).toMatchObject({ status: 403, body: { reason: 'Forbidden' } });
  });

  it('unless a match condition fails to evaluate, which admits the request if failurePolicy is Ignore', async () => {
    const matchConditions = [{ name: 'a', expression: 'object.spec.x == 1' }];
    await setUp('Validating', 'v', webhook('deny', { matchConditions, failurePolicy: 'Ignore' }));
    expect((await create()).status).toBe(201);
  });

  it.each([
    ['attach?stdin=true&container=main', { kind: 'PodAttachOptions', stdin: true, container: 'main' }],
    ['portforward?ports=80,443', { kind: 'PodPortForwardOptions', ports: [80, 443] }],
    ['portforward', { kind: 'PodPortForwardOptions' }],
    ['proxy/admin', { kind: 'PodProxyOptions', path: expect.stringContaining('admin') }],
  ])('for the connection %s, and can deny it', async (path, object) => {
    await setUp('Validating', 'v', webhook('deny-message', { rules: [rule(['pods/*'])] }));
    const { body } = await server.get(`/api/v1/namespaces/default/pods/any/${path}`);
    expect(body.message).toContain('denied the request: no way');
    expect(hooks.seen).toMatchObject([{ operation: 'CONNECT', object }]);
  });

  it('for exec and eviction requests, which store no object', async () => {
    await server.post(tasks, taskDraft('running'));
    const rules = [rule(['pods/exec', 'pods/eviction'])];
    await setUp('Validating', 'v', webhook('deny-message', { rules }));
    const pod = '/api/v1/namespaces/default/pods/running';
    const message = 'admission webhook "w.example.com" denied the request: no way';
    expect((await server.get(`${pod}/exec?command=ls&stdin=true`)).body).toMatchObject({ message });
    const eviction = { metadata: { name: 'running' } };
    expect((await server.post(`${tasks}/running/eviction`, eviction)).body).toMatchObject({ message });
    expect(hooks.seen).toMatchObject([
      {
        operation: 'CONNECT',
        subResource: 'exec',
        kind: { group: '', version: 'v1', kind: 'PodExecOptions' },
        object: { kind: 'PodExecOptions', command: ['ls'], stdin: true, stdout: true },
      },
      { operation: 'CREATE', kind: { group: 'policy', kind: 'Eviction' }, resource: { resource: 'pods' } },
    ]);
  });

  it('for neither webhook configurations nor node registrations and heartbeats', async () => {
    await setUp('Validating', 'v', webhook('deny', { rules: [rule(['*/*'])] }));
    const lease = { metadata: { name: 'n1' }, spec: { holderIdentity: 'n1' } };
    const user = nodeUser('n1');
    const leases = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
    expect((await server.post(leases, lease, { user })).status).toBe(201);
    expect((await server.post('/api/v1/nodes', { metadata: { name: 'n1' } }, { user })).status).toBe(201);
    const own = `${configurations}/validatingwebhookconfigurations/v`;
    expect((await server.mergePatch(own, { metadata: { labels: { a: 'b' } } })).status).toBe(200);
    expect(hooks.seen).toEqual([]);
  });
});

describe('a webhook for pods', () => {
  it('can give a task pod-level resources', async () => {
    await setUp('Mutating', 'm', webhook('shared', { rules: [rule(['pods'])] }));
    const { body } = await server.post(tasks, taskDraft('shared'));
    expect(body.spec.resources).toMatchObject({ limits: { memory: '1Gi' }, requests: { memory: '1Gi' } });
    expect(body.status.qosClass).toBe('Burstable');
  });

  it('sees and mutates the tasks that controllers create', async () => {
    await setUp(
      'Mutating',
      'inject',
      webhook('sidecar', { rules: [rule(['pods'], { operations: ['CREATE'] })] }),
    );
    const user = { name: 'system:gantry-controllers', groups: ['system:authenticated'] };
    const { status, body } = await server.post(tasks, taskDraft('web-0-0'), { user });
    expect(status, JSON.stringify(body)).toBe(201);
    expect(hooks.seen).toMatchObject([
      {
        kind: { group: '', version: 'v1', kind: 'Pod' },
        resource: { group: '', version: 'v1', resource: 'pods' },
        requestKind: { group: 'gantry.dev', version: 'v1', kind: 'Task' },
        object: { kind: 'Pod', apiVersion: 'v1', spec: { containers: [{ name: 'main' }] } },
      },
    ]);
    expect(body.spec.containers.map(({ name }: { name: string }) => name)).toEqual(['main', 'proxy']);
    const pod = await server.get('/api/v1/namespaces/default/pods/web-0-0');
    expect(pod.body.spec.os).toEqual({ name: 'linux' });
  });
});
