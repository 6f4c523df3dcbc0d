// @module-tag ci
/** Tests `gantry why` for any kind and any user. The causes that need real containers are in test/e2e/why. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { builtinResources, Job, Node, type Resource, Task } from '../../api/kinds/resources.ts';
import { type KubeObject, ownerReference } from '../../api/meta/object-meta.ts';
import { idOf, referenceTo } from '../../operations/why/diagnosis.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const namespace = 'default';
const as = (name: string) => ({ user: { name, groups: ['system:authenticated'] } });
let line: CommandLine;

async function apply(...documents: string[]): Promise<void> {
  expect(await line.gantry('apply -f -', { stdin: documents.join('\n---\n') })).toMatchObject({ code: 0 });
}

async function report(kind: Resource<KubeObject>, name: string, status: object): Promise<void> {
  const key = kind.namespaced ? { namespace, name } : { name };
  await line.cluster.client.patch(kind, key, { type: 'merge', body: { status } }, { subresource: 'status' });
}

/** Creates a job and its task as the controller and the agent would report them after a crash. */
async function createCrashed(name: string, after: { job: string }[] = []): Promise<void> {
  const { client } = line.cluster;
  const spec = {
    containers: [{ name: 'main', command: ['run'], envFrom: [{ secretRef: { name: 'login' } }] }],
  };
  const job = await client.create(Job, {
    metadata: { namespace, name },
    spec: { type: 'Service', after, template: { spec } },
  });
  const metadata = {
    namespace,
    name: `${name}-0-0`,
    labels: { 'gantry.dev/job': name },
    ownerReferences: [ownerReference(job)],
  };
  await client.create(Task, { metadata, spec });
  await client.commit({ mode: 'AllOrNothing', binds: [{ namespace, name: metadata.name, node: 'n1' }] });
  const since = job.metadata.creationTimestamp;
  const lastState = { terminated: { exitCode: 1, reason: 'Error', startedAt: since, finishedAt: since } };
  const state = { waiting: { reason: 'CrashLoopBackOff' } };
  await report(Task, metadata.name, {
    phase: 'Running',
    containerStatuses: [{ name: 'main', ready: false, restartCount: 3, state, lastState }],
  });
  await report(Job, name, {
    problem: { state: 'Unavailable', reason: 'CrashLoopBackOff', message: 'it crashes', since },
  });
}

beforeAll(async () => {
  line = await commandLine();
  const viewer = (name: string, place: string): string =>
    `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: ${name}, namespace: ${place}},
      subjects: [{kind: User, name: ${name}}], roleRef: {kind: ClusterRole, name: view}}`;
  await apply(
    '{apiVersion: v1, kind: Namespace, metadata: {name: other}}',
    '{apiVersion: v1, kind: Node, metadata: {name: n1}}',
    '{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}',
    '{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {PW: "open sesame", PGUSER: admin, PASSWORD_DB: hunter2}}',
    viewer('member', namespace),
    viewer('neighbor', 'other'),
  );
  await report(Node, 'n1', { allocatable: { cpu: '4', memory: '4Gi', pods: '10' } });
  await createCrashed('db');
  await createCrashed('api', [{ job: 'db' }]);
  line.logs.set(
    'db-0-0/main',
    '\u001b[31m\u001b]0;title\u0007url pg://admin:open%20sesame@hunter2\u202e\nError: open sesame\n    at main\n',
  );
});
afterAll(() => line.stop());

test('an app whose dependency is down leads there, with a log that has no Secret values or escapes', async () => {
  const { out } = await line.gantry('why api');
  expect(out).toMatch(
    /^.*\nCause: job api depends on job db, which is down: task db-0-0.*\nLog: Error: \[redacted\]\n/,
  );
  expect(out).toContain('\n  \\u001b]0;title\\u0007url pg://admin:[redacted]@[redacted]\\u202e\n');
  const json = (await line.gantry('why api -o json')).out;
  expect(json).not.toContain('sesame');
  expect(JSON.parse(json)).toMatchObject({
    causeReason: 'CrashLoopBackOff',
    task: 'default/api-0-0',
    node: 'n1',
  });
});

test('a suggested command addresses the same cluster and namespace', async () => {
  expect((await line.gantry(['why', 'db', '-n', 'default', '--context', 'my prod'])).out).toMatch(
    /gantry logs task\/db-0-0 -c main -n default --context 'my prod'\n$/,
  );
});

test('a user who may not read Secrets gets the cause without the log, and a warning', async () => {
  const { out, err } = await line.gantry('why job/db', as('member'));
  expect(out).toContain('exited with code 1');
  expect(out).not.toContain('sesame');
  expect(err).toContain('the log is not shown');
});

test("without an argument, why lists the cluster's problems, or those of a tenant's namespace", async () => {
  expect((await line.gantry('why')).out).toMatch(
    /^1 problem in the cluster\n\njob\/db in default is Unavailable.*Affects: job\/api\n/s,
  );
  expect((await line.gantry('why', as('member'))).out).toMatch(/^1 problem in namespace default\n/);
  expect((await line.gantry('why -n otter')).err).toContain('"otter" not found');
});

test('a user of another namespace learns nothing, not even a similar name', async () => {
  for (const words of ['why', 'why job/api', 'why job/apy', 'why api', 'why apy']) {
    const { out, err } = await line.gantry(words, as('neighbor'));
    expect([out, err]).toEqual(['', expect.stringContaining('forbidden')]);
    expect(err).not.toContain('did you mean');
  }
  expect((await line.gantry('why -n other', as('neighbor'))).out).toBe(
    'No problems found in namespace other.\n',
  );
  expect((await line.gantry('why apy -n other', as('neighbor'))).err).toBe(
    'error: object "apy" not found in namespace other\n',
  );
});

test.each([
  ['job/apy', 'job/api'],
  ['apy', 'job/api'],
  ['deploy/api', 'job/api'],
  ['cm/setings', 'configmap/settings'],
])('why %s suggests %s', async (words, meant) => {
  expect(await line.gantry(`why ${words}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining(`did you mean ${meant}?`),
  });
});

test('why answers for an object of every kind that the cluster has', async () => {
  expect((await line.gantry('why settings')).out).toBe('configmap/settings exists, and reports no health\n');
  for (const kind of builtinResources) {
    const [object] = (await line.cluster.client.list(kind)).items;
    if (!object) continue;
    const reference = referenceTo(idOf(object));
    const { code, out } = await line.gantry(`why ${reference} -n ${object.metadata.namespace ?? namespace}`);
    expect([code, out.split(' ')[0]]).toEqual([0, reference]);
  }
});

test('the cause of a custom object comes from its conditions', async () => {
  await apply(
    `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: caches.example.com}, spec: {
      group: example.com, scope: Namespaced, names: {kind: Cache, plural: caches}, versions: [{name: v1, served: true,
      storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`,
    `{apiVersion: example.com/v1, kind: Cache, metadata: {name: pages}}`,
  );
  await line.gantry([
    'patch',
    'cache/pages',
    '-p',
    '{status: {conditions: [{type: Ready, status: "False", message: no quorum}]}}',
  ]);
  expect((await line.gantry('why pages')).out).toMatch(
    /^cache.example.com\/pages is Unavailable\nCause: .*no quorum\n/,
  );
  expect((await line.gantry('why')).out).toContain('cache.example.com/pages in default is Unavailable');
  await line.gantry('delete cache.example.com/pages');
});

test('the cause names each job of a chain of dependencies', async () => {
  const conditions = [{ type: 'DependenciesMet', status: 'False', reason: 'WaitingForDependency' }];
  for (const [name, job] of [
    ['migrate', 'db'],
    ['web', 'migrate'],
  ] as const) {
    const template = { spec: { containers: [{ name: 'main', command: ['run'] }] } };
    await line.cluster.client.create(Job, {
      metadata: { namespace, name },
      spec: { after: [{ job }], template },
    });
    await report(Job, name, { conditions });
  }
  expect((await line.gantry('why web')).out).toContain(
    'Cause: job web waits for job migrate, which waits for job db: task db-0-0',
  );
});

test('a cordoned node ends with the command that uncordons it', async () => {
  await line.gantry('cordon n1');
  expect((await line.gantry('why n1')).out).toMatch(/Cause: node n1 is cordoned.*gantry uncordon n1\n$/s);
});

test('the jobs on an unreachable node are one problem', async () => {
  await report(Node, 'n1', {
    conditions: [{ type: 'Ready', status: 'Unknown', message: 'the lease expired' }],
  });
  for (const name of ['db-0-0', 'api-0-0']) await report(Task, name, { phase: 'Unknown' });
  expect((await line.gantry('why')).out).toMatch(
    /^1 problem.*node n1 is not ready: the lease expired\n {2}Affects: job\/api in default, job\/db in default/s,
  );
  const { out, err } = await line.gantry('why job/db', as('member'));
  expect([out, err]).toEqual([
    expect.stringContaining('node n1 is unreachable'),
    expect.stringContaining('may not list nodes'),
  ]);
});
