/** What MutatingAdmissionPolicies do in Gantry alone. test/api/differential compares the rest with Kubernetes. */
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { AuditRecord } from '../../../../../api/server/access/audit.ts';
import { decodeProtobuf, protobufMediaType } from '../../../../../api/server/protobuf/protobuf-body.ts';
import { encodeProtobuf } from '../../../../../api/server/protobuf/protobuf-encoder.ts';
import { componentNames } from '../../../../../api/server/user.ts';
import { apply, patch, setData } from '../../../differential/mutation-cases.ts';
import {
  admin,
  configMapDraft,
  configMaps,
  jobDraft,
  jobs,
  TestServer,
  take,
  taskDraft,
  tasks,
} from '../../test-server.ts';

const group = 'admissionregistration.k8s.io';
const policies = `/apis/${group}/v1/mutatingadmissionpolicies`;
const bindings = `/apis/${group}/v1/mutatingadmissionpolicybindings`;
const rbac = '/apis/rbac.authorization.k8s.io/v1';
const pods = '/api/v1/namespaces/default/pods';
const userNamed = (name: string) => ({ user: { name, groups: ['system:authenticated'] } });
const asController = userNamed(componentNames.controllers);

let records: AuditRecord[];
let server: TestServer;
beforeEach(async () => {
  records = [];
  server = await TestServer.start({
    audit: { write: (record) => void records.push(record), close: async () => {} },
  });
});
afterEach(() => server.close());

async function created(path: string, body: object, options = {}) {
  const response = await server.post(path, body, options);
  expect(response.status, JSON.stringify(response.body)).toBe(201);
  return response.body;
}

interface Options {
  name?: string;
  resource?: string;
  spec?: object;
  binding?: object;
}

function policyOf(mutations: object[], { name = 'p', resource = 'configmaps', spec }: Options = {}) {
  const resourceRules = [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: [resource] }];
  return {
    metadata: { name },
    spec: { matchConstraints: { resourceRules }, reinvocationPolicy: 'Never', mutations, ...spec },
  };
}

async function install(mutations: object[], options: Options = {}): Promise<void> {
  const { name } = (await created(policies, policyOf(mutations, options))).metadata;
  await created(bindings, { metadata: { name }, spec: { policyName: name, ...options.binding } });
}

let made = 0;
const createConfigMap = (data: Record<string, string> = { a: '1' }) =>
  server.post(configMaps, configMapDraft(`c${made++}`, data));
const label = apply('Object{metadata: Object.metadata{labels: {"seen": object.kind}}}');
const broken = setData('a', 'object.missing');
const withParams = { paramKind: { apiVersion: 'v1', kind: 'ConfigMap' } };

describe('the API', () => {
  it('warns of a namespace for parameters that have none', async () => {
    await created(policies, policyOf([label], { spec: { paramKind: { apiVersion: 'v1', kind: 'Node' } } }));
    const paramRef = { name: 'n1', namespace: 'default', parameterNotFoundAction: 'Allow' };
    const { headers } = await server.post(bindings, {
      metadata: { name: 'p' },
      spec: { policyName: 'p', paramRef },
    });
    expect(String(headers['warning'])).toContain('spec.paramRef.namespace: has no effect');
  });

  it.each(['v1', 'v1beta1', 'v1alpha1'])(
    'takes a policy in %s, and serves it in every version',
    async (written) => {
      const url = (version: string): string => policies.replace('v1', version);
      await created(url(written), policyOf([label]));
      const headers = { 'content-type': 'application/strategic-merge-patch+json' };
      const conditions = { spec: { matchConditions: [{ name: 'always', expression: 'true' }] } };
      expect((await server.raw('PATCH', `${url(written)}/p`, conditions, { headers })).status).toBe(200);
      for (const version of ['v1', 'v1beta1', 'v1alpha1']) {
        const expected = { apiVersion: `${group}/${version}`, metadata: { generation: 2 }, ...conditions };
        expect((await server.get(`${url(version)}/p`)).body).toMatchObject(expected);
        expect((await server.get(url(version))).body.items).toMatchObject([{ metadata: { name: 'p' } }]);
        expect(await take(server.watch(`${url(version)}?watch=true`), 1)).toMatchObject([
          { object: expected },
        ]);
      }
    },
  );

  it('takes and serves a policy as protobuf', async () => {
    const policy = {
      apiVersion: `${group}/v1`,
      kind: 'MutatingAdmissionPolicy',
      ...policyOf([label, patch('[]')]),
    };
    const { body } = await server.server.handle({
      method: 'POST',
      url: policies,
      headers: { 'content-type': protobufMediaType, accept: protobufMediaType },
      body: encodeProtobuf(policy)!,
      user: admin,
      signal: new AbortController().signal,
    });
    expect(decodeProtobuf(body as Buffer)).toMatchObject(policy);
  });
});

it("a policy for pods gives a controller's new task a RuntimeClass, with its handler and overhead", async () => {
  await created('/apis/node.k8s.io/v1/runtimeclasses', { metadata: { name: 'vm' }, handler: 'gantry-vm' });
  await install([apply('Object{spec: Object.spec{runtimeClassName: "vm"}}')], { resource: 'pods' });
  const draft = { metadata: { name: 'a' }, spec: { containers: [{ name: 'main', image: 'busybox' }] } };
  expect((await created(tasks, draft, asController)).spec).toMatchObject({
    runtimeClassName: 'vm',
    runtimeHandler: 'gantry-vm',
    overhead: { memory: '256Mi' },
  });
});

it('policies run in the order of their names, whatever their bindings are called', async () => {
  for (const [name, binding] of ['bx', 'az', 'cy']) {
    await created(policies, policyOf([setData('a', `object.data.a + "${name}"`)], { name: name! }));
    await created(bindings, { metadata: { name: binding }, spec: { policyName: name } });
  }
  expect((await createConfigMap()).body.data).toEqual({ a: '1abc' });
});

it('a patch can use the list functions of later versions of Kubernetes', async () => {
  const pair = `[JSONPatch{op: "add", path: "/data/k" + string(at), value: "new"},
    JSONPatch{op: "copy", from: "/data/a", path: "/data/c" + string(at)}]`;
  await install([patch(`lists.range(2).map(at, ${pair}).flatten()`)]);
  expect((await createConfigMap()).body.data).toEqual({ a: '1', k0: 'new', c0: '1', k1: 'new', c1: '1' });
});

it('initialized values can be compared and read', async () => {
  const checks = `Object.a{b: [1]} == Object.a{b: [1]} && Object.a{b: 1} != Object.a{b: 2} && Object{a: 1}.a == 1
    && JSONPatch{op: "add"}.op == "add" && !has(Object{a: 1}.b)`;
  await install([setData('b', `string(${checks})`)]);
  expect((await createConfigMap()).body).toMatchObject({ data: { b: 'true' } });
});

describe('Pods and tasks', () => {
  const inSpec = (fields: string) => apply(`Object{spec: Object.spec{${fields}}}`);

  it("a policy for pods changes a controller's task, and can append to its lists", async () => {
    const appending = patch(`[
      JSONPatch{op: "add", path: "/spec/tolerations/-", value: {"key": "spot", "operator": "Exists"}},
      JSONPatch{op: "add", path: "/spec/containers/0/volumeMounts/-", value: {"name": "tmp", "mountPath": "/tmp"}}]`);
    await install([label, appending], { resource: 'pods' });
    await install([inSpec('volumes: [Object.spec.volumes{name: "tmp"}]')], { name: 'q', resource: 'pods' });
    const { metadata, spec } = await created(tasks, taskDraft('t'), asController);
    expect(metadata.labels.seen).toBe('Pod');
    expect(spec.tolerations).toEqual([{ key: 'spot', operator: 'Exists' }]);
    expect(spec.volumes).toEqual([{ name: 'tmp', emptyDir: {} }]);
    expect(spec.containers[0].volumeMounts).toMatchObject([{ name: 'tmp', mountPath: '/tmp' }]);
  });

  it('a policy for pods gives a new task the defaults of a Pod, and leaves the spec of a stored one', async () => {
    const plain = await created(tasks, taskDraft('plain'));
    await install([label], { resource: 'pods' });
    expect((await created(tasks, taskDraft('t'))).spec).toEqual({
      ...plain.spec,
      serviceAccountName: 'default',
      enableServiceLinks: true,
    });
    const updated = await server.mergePatch(`${tasks}/plain`, { metadata: { annotations: { a: 'b' } } });
    expect(updated.body).toMatchObject({ metadata: { labels: { seen: 'Pod' }, generation: 1 } });
  });

  const sidecar = patch(
    '[JSONPatch{op: "add", path: "/spec/containers/-", value: {"name": "side", "image": "proxy"}}]',
  );

  it('a task that copies a volume gets the labels of a policy, but not its sidecar', async () => {
    await install([label, sidecar], { resource: 'pods' });
    const metadata = { name: 'copy', labels: { 'gantry.dev/data-task': 'fill' } };
    const path = tasks.replace('default', 'kube-system');
    const copy = await created(path, { ...taskDraft('copy'), metadata }, asController);
    expect(copy).toMatchObject({
      metadata: { labels: { seen: 'Pod' } },
      spec: { containers: [{ name: 'main' }] },
    });
    expect((await created(path, taskDraft('other'), asController)).spec.containers).toHaveLength(2);
  });

  it("a controller's new task that a policy makes invalid names the policy", async () => {
    await install([inSpec('hostname: "No Name"')], { name: 'naming', resource: 'pods' });
    expect((await server.post(tasks, taskDraft('t'), asController)).body).toMatchObject({
      code: 422,
      message: expect.stringContaining('changed by the mutating admission policy naming'),
    });
  });

  it("a validating policy's denial does not name a mutating one", async () => {
    await install([label]);
    const metadata = { name: 'never' };
    const { matchConstraints } = policyOf([]).spec;
    const validations = [{ expression: 'false', message: 'refused' }];
    await created(policies.replace('mutating', 'validating'), {
      metadata,
      spec: { matchConstraints, validations },
    });
    await created(bindings.replace('mutating', 'validating'), {
      metadata,
      spec: { policyName: 'never', validationActions: ['Deny'] },
    });
    expect((await createConfigMap()).body).toMatchObject({
      reason: 'Invalid',
      message: expect.stringMatching(/refused$/),
    });
  });

  it('an update that a policy makes invalid names the policy', async () => {
    await created(pods, {
      metadata: { name: 'old' },
      spec: { containers: [{ name: 'main', image: 'app' }] },
    });
    await install([sidecar], { name: 'mesh', resource: 'pods' });
    const { status, body } = await server.mergePatch(`${pods}/old`, { metadata: { labels: { a: 'b' } } });
    expect(status).toBe(422);
    for (const { message } of [body, body.details.causes.at(-1)])
      expect(message).toContain('changed by the mutating admission policy mesh');
  });

  it('policies for pods and for tasks both change a Pod, which keeps the fields that tasks lack', async () => {
    await install([inSpec('hostname: "named"')], { name: 'a', resource: 'pods' });
    const forged = apply(
      'Object{metadata: Object.metadata{annotations: {"gantry.dev/pod": "{\\"hostPID\\":true}"}}}',
    );
    await install([label, forged], { name: 'b', resource: 'tasks' });
    const spec = {
      containers: [{ name: 'main', image: 'app:1', terminationMessagePath: '/end' }],
      os: { name: 'linux' },
    };
    const pod = await created(pods, { metadata: { name: 'p' }, spec });
    expect(pod).toMatchObject({
      metadata: { labels: { seen: 'Task' } },
      spec: { ...spec, hostname: 'named' },
    });
    expect(pod.spec.hostPID).toBeUndefined();
    expect(JSON.stringify((await created(tasks, taskDraft('t'))).metadata.annotations)).not.toContain(
      'hostPID',
    );
  });

  it("a JSON patch for tasks changes a controller's task", async () => {
    await install([patch('[JSONPatch{op: "add", path: "/spec/hostNetwork", value: false}]')], {
      resource: 'tasks',
    });
    expect((await created(tasks, taskDraft('t'), asController)).spec.hostNetwork).toBe(false);
  });

  it("a policy changes Gantry's own kinds, and fills in their defaults", async () => {
    const template = `template: Object.spec.template{spec: Object.spec.template.spec{containers: [
      Object.spec.template.spec.containers{name: "main", ports: [{"containerPort": 80}]}]}}`;
    const seen =
      'Object{metadata: {"labels": {"protocol": object.spec.template.spec.containers[0].ports[0].protocol}}}';
    await install([inSpec(`replicas: object.spec.replicas + 1, ${template}`), apply(seen)], {
      resource: 'jobs',
    });
    expect(await created(jobs, jobDraft('j'))).toMatchObject({
      metadata: { labels: { protocol: 'TCP' } },
      spec: { replicas: 3 },
    });
  });

  it('a quota counts what a policy adds', async () => {
    await created('/api/v1/namespaces/default/resourcequotas', {
      metadata: { name: 'q' },
      spec: { hard: { cpu: '1' } },
    });
    await install(
      [patch('[JSONPatch{op: "add", path: "/spec/containers/0/resources/requests/cpu", value: "2"}]')],
      { resource: 'pods' },
    );
    expect((await server.post(tasks, taskDraft('t'), asController)).body.message).toMatch(/exceeded quota/);
  });

  it("a controller's task gets a restricted class only if its namespace may use it", async () => {
    await install([inSpec('priorityClassName: "monitoring"')], { resource: 'pods' });
    expect((await server.post(tasks, taskDraft('t'), asController)).body.message).toContain(
      'user "system:serviceaccount:default:default" may not use PriorityClass "monitoring"',
    );
    const rules = [{ apiGroups: ['scheduling.k8s.io'], resources: ['priorityclasses'], verbs: ['use'] }];
    await created(`${rbac}/clusterroles`, { metadata: { name: 'urgent' }, rules });
    await created(`${rbac}/namespaces/default/rolebindings`, {
      metadata: { name: 'urgent' },
      roleRef: { kind: 'ClusterRole', name: 'urgent' },
      subjects: [{ kind: 'ServiceAccount', namespace: 'default', name: 'default' }],
    });
    expect((await created(tasks, taskDraft('t'), asController)).spec.priorityClassName).toBe('monitoring');
  });

  it("a policy cannot raise the requests of a queued job's task, or change its queue", async () => {
    const queued = { ...taskDraft('t'), metadata: { name: 't', labels: { 'gantry.dev/queue': 'own' } } };
    const refusal = async () => (await server.post(`${tasks}?dryRun=All`, queued, asController)).body.message;
    const sidecar = (cpu: string) =>
      inSpec(
        `containers: [{"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "${cpu}"}}}]`,
      );
    await install([sidecar('0')], { resource: 'pods' });
    expect(await refusal()).toBeUndefined();
    await server.mergePatch(`${policies}/p`, { spec: { mutations: [sidecar('1')] } });
    expect(await refusal()).toContain('raises the cpu request to 1100m, but queue own counts only the 100m');
    await server.mergePatch(`${policies}/p`, {
      spec: { mutations: [apply('Object{metadata: {"labels": {"gantry.dev/queue": "other"}}}')] },
    });
    expect(await refusal()).toContain('this label is managed by Gantry');
  });

  it('an eviction passes a policy that only labels it, and fails one that changes it otherwise', async () => {
    await created(tasks, taskDraft('t'));
    const evict = () => server.post(`${pods}/t/eviction?dryRun=All`, { metadata: { name: 't' } });
    await install([label], { resource: 'pods/*' });
    expect((await evict()).status).toBe(201);
    await install([apply('Object{deleteOptions: {"gracePeriodSeconds": 0}}')], {
      name: 'q',
      resource: 'pods/eviction',
    });
    expect((await evict()).body).toMatchObject({
      code: 403,
      message: expect.stringContaining('not supported for this operation'),
    });
  });
});

describe('a broken policy', () => {
  it('that matches every request can be repaired and deleted, and does not stop deletions', async () => {
    const { metadata } = (await createConfigMap()).body;
    await install([broken], { resource: '*/*' });
    expect((await createConfigMap()).status).toBe(403);
    expect((await server.delete(`${configMaps}/${metadata.name}`)).status).toBe(200);
    expect(
      (await server.mergePatch(`${policies}/p`, { spec: { mutations: [label] } })).body.metadata.labels,
    ).toBeUndefined();
    expect((await createConfigMap()).status).toBe(201);
    await server.mergePatch(`${policies}/p`, { spec: { mutations: [broken] } });
    expect((await server.delete(`${bindings.replace('v1', 'v1beta1')}/p`)).status).toBe(200);
    expect((await createConfigMap()).status).toBe(201);
  });

  it('that is ignored leaves its error in the audit log', async () => {
    await install([broken], { spec: { failurePolicy: 'Ignore' } });
    expect((await createConfigMap()).status).toBe(201);
    expect(records.at(-1)?.annotations).toEqual({
      'failed-open.mutating.policy.admission.k8s.io/p/p': expect.stringContaining('No such key: missing'),
    });
  });

  it.each([
    ['dyn({"data": {}})', 'must evaluate to Object'],
    ['Object{data: {"a": optional.of("b")}}', 'a value that JSON cannot hold'],
    ['Object{data: {"__proto__": "b"}}', 'its name is reserved'],
    ['Object{metadata: Object.metadata{lables: {}}}', 'did you mean "labels"'],
  ])('with the result %s says what is wrong', async (expression, message) => {
    await install([apply(expression)]);
    expect((await createConfigMap()).body).toMatchObject({
      code: 403,
      message: expect.stringContaining(message),
    });
  });

  it('does not get the blame for a malformed object', async () => {
    await install([label], { resource: 'pods' });
    const spec = { containers: [{ name: 'main', image: 'app:1', volumeMounts: 5 }] };
    for (const path of [pods, tasks])
      expect((await server.post(path, { metadata: { name: 'p' }, spec })).body).toMatchObject({
        code: 422,
        details: { causes: [{ field: 'spec.containers[0].volumeMounts' }] },
      });
  });
});

describe('the work of a policy is limited', () => {
  const numbered = (count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, '']));
  const doubled = (value: string, times: number): string => `[${value}]${'.map(x, [x, x])'.repeat(times)}`;
  const adding = (value: string) => patch(`[JSONPatch{op: "add", path: "/data/b", value: ${value}}]`);

  it.each<[string, object[], RegExp]>([
    ['a value that contains itself many times', [adding(doubled('1', 40))], /cost limit exceeded/],
    ['a long range', [adding('lists.range(4000000000)')], /at most 100000 items/],
    ['a patch with too many values', [adding(doubled('1', 18))], /more than 200000 values/],
    [
      'a patch that is nested too deeply',
      [adding(`[1]${'.map(x, [x])'.repeat(70)}`)],
      /nested deeper than 64/,
    ],
    [
      'an object that grows with each mutation',
      Array(30).fill(setData('a', 'object.data.a + object.data.a')),
      /over the limit|cost limit/,
    ],
  ])('for %s', async (_name, mutations, message) => {
    await install(mutations);
    expect((await createConfigMap()).body).toMatchObject({
      code: 403,
      message: expect.stringMatching(message),
    });
  });

  it('for an object that only all patches together make too large', async () => {
    const copy = (key: string) => setData(key, 'object.data.a + object.data.a');
    await install([copy('b'), copy('c')]);
    expect((await createConfigMap({ a: 'x'.repeat(700_000) })).body.message).toMatch(
      /the mutated object is too large/,
    );
  });

  it("for many parameters in a tenant's namespace, which cannot make a policy skip the rest", async () => {
    for (let at = 0; at < 30; at++) await createConfigMap();
    const spec = { ...withParams, matchConditions: [{ name: 'never', expression: 'false' }] };
    await install([label], {
      spec,
      binding: { paramRef: { selector: {}, parameterNotFoundAction: 'Deny' } },
    });
    const { body } = await createConfigMap(numbered(20_000));
    expect(body.details.causes).toEqual([{ message: expect.stringContaining('cost limit exceeded') }]);
  });

  it('but not by an estimate, which would refuse nested loops over a few items', async () => {
    const loops = 'object.metadata.labels.map(a, object.metadata.labels.map(b, a + "-" + b).join()).join()';
    await install([setData('b', loops)]);
    const metadata = { name: 'c', labels: { a: '', b: '' } };
    expect((await created(configMaps, { metadata, data: numbered(500) })).data.b).toBe('a-aa-bb-ab-b');
  });
});

describe('a user of another namespace', () => {
  const tenant = userNamed('ada');
  const theirs = '/api/v1/namespaces/team/configmaps';
  const grant = (path: string, role: string) =>
    created(path, {
      metadata: { name: role },
      roleRef: { kind: 'ClusterRole', name: role },
      subjects: [{ kind: 'User', name: 'ada' }],
    });
  beforeEach(async () => {
    await created('/api/v1/namespaces', { metadata: { name: 'team' } });
    await grant(`${rbac}/namespaces/team/rolebindings`, 'admin');
  });

  it('can neither read nor write policies and bindings', async () => {
    await install([label]);
    for (const version of ['v1', 'v1beta1', 'v1alpha1'])
      for (const path of [policies, bindings].map((one) => one.replace('v1', version))) {
        const responses = [
          await server.get(path, tenant),
          await server.post(path, {}, tenant),
          await server.delete(`${path}/p`, undefined, tenant),
        ];
        expect(responses.map(({ status }) => status)).toEqual([403, 403, 403]);
      }
  });

  it('neither sees nor chooses the parameters of this one', async () => {
    await created(configMaps, configMapDraft('settings', { a: 'private' }));
    await install([setData('b', 'params.data.a')], {
      spec: withParams,
      binding: { paramRef: { name: 'settings', parameterNotFoundAction: 'Allow' } },
    });
    expect((await created(theirs, configMapDraft('settings', { a: 'own' }), tenant)).data).toEqual({
      a: 'own',
    });
    expect((await created(theirs, configMapDraft('second'), tenant)).data).toEqual({ b: 'own' });
    expect((await createConfigMap()).body.data.b).toBe('private');
  });

  it.each(['mutating', 'validating'])(
    'who may write %s policies needs to be able to read their parameters',
    async (type) => {
      await created(`${rbac}/clusterroles`, {
        metadata: { name: 'author' },
        rules: [{ apiGroups: [group], resources: ['*'], verbs: ['*'] }],
      });
      await grant(`${rbac}/clusterrolebindings`, 'author');
      const [policyPath, bindingPath] = [policies, bindings].map((one) => one.replace('mutating', type)) as [
        string,
        string,
      ];
      const { matchConstraints } = policyOf([]).spec;
      const validating = {
        metadata: { name: 'p' },
        spec: { ...withParams, matchConstraints, validations: [{ expression: 'true' }] },
      };
      const policy = type === 'mutating' ? policyOf([label], { spec: withParams }) : validating;
      expect((await server.post(policyPath, policy, tenant)).body.details.causes).toMatchObject([
        { field: 'spec.paramKind' },
      ]);
      await created(policyPath, policy);
      expect(
        (await server.mergePatch(`${policyPath}/p`, { spec: { failurePolicy: 'Ignore' } }, tenant)).status,
      ).toBe(200);
      const binding = (namespace: string) => ({
        metadata: { name: 'b' },
        spec: {
          policyName: 'p',
          paramRef: { namespace, name: 'settings', parameterNotFoundAction: 'Allow' },
          ...(type === 'validating' && { validationActions: ['Deny'] }),
        },
      });
      expect((await server.post(bindingPath, binding('default'), tenant)).body.details.causes).toMatchObject([
        { field: 'spec.paramRef' },
      ]);
      await created(bindingPath, binding('team'), tenant);
    },
  );
});

it('a policy applies to the first request after a restart', async () => {
  await install([setData('b', '"2"')]);
  await server.server.close();
  server = await TestServer.start({ store: server.store });
  expect((await createConfigMap()).body.data).toEqual({ a: '1', b: '2' });
});

it('a restore brings a policy back, and does not apply it to the restored objects', async () => {
  await created(configMaps, configMapDraft('older', { a: '1' }));
  await install([setData('b', '"2"')]);
  const request = { method: 'GET', url: '/backup', headers: {}, body: Buffer.alloc(0), user: admin };
  const { body } = await server.server.handle({ ...request, signal: new AbortController().signal });
  const backup = await buffer(body as AsyncIterable<Buffer>);
  for (const path of [policies, bindings, `${configMaps}/older`]) await server.delete(path);
  expect((await server.post('/restore', backup)).status).toBe(200);
  expect((await server.get(`${configMaps}/older`)).body.data).toEqual({ a: '1' });
  expect((await createConfigMap()).body.data).toEqual({ a: '1', b: '2' });
});
