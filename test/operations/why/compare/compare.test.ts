/** Tests what `gantry why` finds by comparing replicas with each other, and the present with the past. */
import { beforeEach, describe, expect, test } from 'vitest';
import { Job, Node, Service, Task } from '../../../../api/kinds/resources.ts';
import { ownerReference, timestamp } from '../../../../api/meta/object-meta.ts';
import { job, ScriptedShop, secret, usesDatabase } from '../scripted-shop.ts';

let shop: ScriptedShop;
beforeEach(async () => {
  shop = await ScriptedShop.open();
  await shop.gantry('label namespace/default pod-security.kubernetes.io/enforce=privileged --overwrite');
});

const bug = 'TypeError: cart is undefined';
const refused = 'error: password authentication failed for user "app"';
const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;

async function replace(name: string, manifest: string, imageID?: string): Promise<void> {
  await shop.apply(manifest);
  await shop.start(name, {}, imageID);
  await shop.pass(120);
}

const withVolume = (name: string, source: string, container = ''): string =>
  job(name, `volumeMounts: [{name: state, mountPath: /state}], ${container}`).replace(
    'hostNetwork: false',
    `hostNetwork: false, volumes: [{name: state, ${source}}]`,
  );

describe('a replaced password', () => {
  const rotate = async (restarted: string): Promise<void> => {
    await shop.apply(secret('postgres://app:second-secret@db/shop'));
    await shop.gantry(`rollout restart job/${restarted}`);
    await shop.start(restarted);
    await shop.failRequests('web', refused);
  };

  test('that only the server has read leads to a restart of its clients', async () => {
    await replace('db', job('db', usesDatabase));
    await rotate('db');
    expect(await shop.why('web')).toMatchObject({
      cause: expect.stringMatching(/secret\/login was changed.*former value, while job\/db has restarted/),
      certainty: 'Known',
      fix: 'gantry rollout restart job/web && gantry rollout restart job/worker',
    });
  });

  test.each([
    ['emptyDir: {}', 'gantry rollout restart job/db'],
    ['hostPath: {path: /srv}', undefined],
  ])('that only the client has read leads to the server with %s', async (source, fix) => {
    await replace('db', withVolume('db', source, usesDatabase));
    await rotate('web');
    expect(await shop.why('web')).toMatchObject({
      cause: expect.stringContaining('job/db started with the former value'),
      fix,
    });
  });

  test('is found although it was replaced days before the server restarted', async () => {
    await replace('db', job('db', usesDatabase));
    await shop.apply(secret('postgres://app:second-secret@db/shop'));
    shop.jump(3 * 86_400);
    await shop.start('db');
    await shop.failRequests('web', refused);
    expect((await shop.why('web')).fix).toContain('rollout restart job/web');
  });

  test.each([
    ['a variable', (value: string) => `env: [{name: DB_PASSWORD, value: ${value}}]`],
    ['the name of a Secret', (value: string) => `envFrom: [{secretRef: {name: ${value}}}]`],
  ])('in %s does not return with the undo of a release', async (_place, setting) => {
    await shop.apply(...['leaked', 'fresh'].map((name) => secret(name).replace('login', name)));
    await replace('web', job('web', setting('leaked')));
    await shop.apply(job('web', setting('fresh')));
    await shop.start('web');
    await shop.crash('web', refused);
    expect(await shop.why('web')).toMatchObject({
      cause: expect.stringContaining('job/web was changed'),
      remedies: [{ command: 'gantry history job/web' }],
    });
  });
});

test('a LimitRange is named, and not the release that exposed it', async () => {
  await shop.apply(
    '{apiVersion: v1, kind: LimitRange, metadata: {name: small}, spec: {limits: [{type: Container, default: {memory: 16Mi}}]}}',
  );
  await shop.pass(300);
  await shop.gantry('set env job/web COLOR=blue');
  const state = { terminated: { exitCode: 137, reason: 'OOMKilled' } };
  await shop.start('web', { containerStatuses: [{ name: 'main', ready: false, restartCount: 0, state }] });
  expect(await shop.why('web')).toMatchObject({
    cause: expect.stringMatching(/limit of 16Mi is the default of LimitRange small.*created 5m ago/),
    origin: { kind: 'LimitRange' },
    fix: expect.stringContaining('set resources job/web'),
  });
});

describe('a policy that admits namespaces by a label', () => {
  const policy = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: teams},
    spec: {podSelector: {}, ingress: [{from: [{namespaceSelector: {matchLabels: {team: shop}}}]}]}}`;
  const timeout = 'Error: connect ETIMEDOUT db:5432';

  test('stays, and the lost label is restored', async () => {
    await shop.gantry('label namespace/default team=shop');
    await shop.apply(policy);
    await shop.pass(30);
    await shop.gantry('label namespace/default team-');
    await shop.crash('web', timeout);
    expect(await shop.why('web')).toMatchObject({
      cause: expect.stringMatching(/NetworkPolicy teams blocks.*namespace\/default lost the label team=shop/),
      fix: 'gantry label namespace/default team=shop --overwrite',
    });
  });

  test('is explained without advice if the namespace is not known to have had the label', async () => {
    await shop.apply(policy);
    await shop.pass(600);
    await shop.crash('web', timeout);
    expect(await shop.why('web')).toMatchObject({
      cause: expect.stringContaining('the label team=shop, which namespace default lacks'),
      fix: undefined,
    });
  });
});

test.each([
  ['hostPath: {path: /srv}', undefined],
  ['emptyDir: {}', 'gantry rollout restart job/web'],
])('a lock file in a volume with %s is blamed, and not the release', async (source, fix) => {
  await replace('web', withVolume('web', source));
  await shop.gantry('set env job/web COLOR=blue');
  await shop.start('web');
  await shop.crash('web', "Error: EEXIST: file already exists, open '/state/web.lock'");
  const diagnosis = await shop.why('web');
  expect(diagnosis).toMatchObject({ cause: expect.stringContaining('/state/web.lock in volume state'), fix });
  expect(diagnosis.suspects[0]?.message).toContain('stale lock file');
});

test('a second workload behind a Service is named, before and after a client fails', async () => {
  const labelled = (name: string): string =>
    job(name).replace('template: {', 'template: {metadata: {labels: {app: cache}}, ');
  await replace('cache', labelled('cache'));
  await shop.gantry(
    'patch service/cache --type json -p [{"op":"add","path":"/spec/selector","value":{"app":"cache"}}]',
  );
  await shop.pass(120);
  await shop.apply(labelled('trial'));
  await shop.start('trial');
  const text =
    /selector app=cache of Service cache matches .* job\/cache \(1 task\) and job\/trial \(1 task\)/;
  expect((await shop.why('web')).suspects).toMatchObject([{ message: expect.stringMatching(text) }]);
  await shop.failRequests('web', 'Error: cache answered 404');
  expect(await shop.why('web')).toMatchObject({
    cause: expect.stringMatching(text),
    origin: { name: 'trial' },
  });
});

describe('an image tag that has moved', () => {
  beforeEach(() => replace('web', job('web', 'image: "shop:1"'), digest('a')));

  test('shows as the difference between two replicas', async () => {
    shop.timedLog('web', [20, 0, 'GET /orders/# 200']);
    await shop.addReplica('web', {}, digest('b'));
    await shop.pass(10);
    await shop.failRequests('web', bug);
    shop.timedLog('web', [9, 0, bug]);
    expect((await shop.why('web')).cause).toMatch(
      /only task web-0-6 fails, and not task web-0-5: it runs with image shop:1 \(sha256:b{12}\) instead of .*a{12}/,
    );
  });

  test('shows as the difference from the task before a restart', async () => {
    await shop.gantry('rollout restart job/web');
    await shop.start('web', {}, digest('b'));
    await shop.failRequests('web', bug);
    expect(await shop.why('web')).toMatchObject({
      cause: expect.stringMatching(/the tag of shop:1 now refers to another image.*b{12}.*a{12}/),
      fix: undefined,
    });
  });
});

describe('logs', () => {
  test("a server's new lines are quoted, and its usual errors are not", async () => {
    await shop.failRequests('web', bug);
    await shop.pass(30);
    shop.timedLog(
      'db',
      [140, 0, 'ERROR: duplicate key #'],
      [35, 35, 'LOG: parameter "max_connections" changed to "5"'],
      [30, 0, 'FATAL: too many clients'],
      [29, 29, 'STATEMENT: select 1'],
    );
    shop.timedLog('web', [30, 0, 'Error: first-secret does not work']);
    const { cause, origin } = await shop.why('web');
    expect(cause).toMatch(
      /job\/db now logs 'FATAL: too many clients.*logged 'LOG: parameter "max_connections"/,
    );
    expect(cause).not.toMatch(/duplicate|first-secret/);
    expect(origin?.name).toBe('db');
  });

  test('new errors of a healthy job are suspected, with the change that preceded them', async () => {
    await shop.gantry('set env job/web PREFIX=/v2');
    await shop.start('web');
    await shop.pass(40);
    shop.timedLog('web', [38, 0, 'GET /orders/# 404']);
    const diagnosis = await shop.why('web');
    expect(diagnosis).toMatchObject({ health: { state: 'Healthy' }, fix: undefined });
    expect(diagnosis.suspects[0]?.message).toMatch(/has logged 'GET .* 404' 39 times.*job\/web was changed/);
  });

  test("a neighbor's busy log that has stopped is suspected", async () => {
    shop.timedLog('worker', [110, 60, 'shipped order #']);
    expect(await shop.gantry('why web')).toMatch(
      /is Healthy.*\nSuspected: task worker-0-4 .* stopped logging 'shipped/,
    );
  });

  test('a release after which a busy job logs nothing is suspected', async () => {
    shop.timedLog('worker', [60, 0, 'shipped order # with a former secret']);
    await shop.gantry('set env job/worker QUEUE=other');
    await shop.start('worker');
    await shop.pass(60);
    const { suspects } = await shop.why('worker');
    expect(suspects[0]?.message).toMatch(/what its predecessor logged .*job\/worker was changed .*QUEUE/);
    expect(JSON.stringify(suspects)).not.toContain('former secret');
  });

  test('a job that works has no suspect, and says what was compared', async () => {
    shop.timedLog('web', [110, 0, 'GET /orders/# 200']);
    const { cause, suspects, evidence } = await shop.why('web');
    expect([cause, suspects]).toEqual([undefined, []]);
    expect(evidence.find(({ type }) => type === 'Comparison')?.lines.join()).toContain(
      'no change in the last hour',
    );
  });
});

describe('another client of the same server', () => {
  test('that was scaled up as the failure began is scaled back', async () => {
    await shop.gantry('scale job/worker --replicas 40');
    await shop.pass(30);
    await shop.failRequests('web', 'Error: query timed out');
    expect(await shop.why('web')).toMatchObject({
      cause: expect.stringMatching(/job\/worker was changed .*replicas: 1 → 40.*also uses Service db/),
      fix: 'gantry scale job/worker --replicas 1',
    });
  });

  test('that has run for minutes is the first suspect, and is left alone', async () => {
    await shop.apply(job('export', usesDatabase, 'type: Batch'));
    await shop.start('export');
    await shop.pass(300);
    await shop.failRequests('web', 'Error: query timed out');
    const { suspects, fix } = await shop.why('web');
    expect([suspects[0]?.object.name, fix]).toEqual(['export', undefined]);
  });

  test('that was stopped is suspected although the asked job is healthy', async () => {
    await shop.gantry('scale job/worker --replicas 0');
    await shop.stop('worker');
    expect((await shop.why('web')).suspects[0]?.message).toMatch(
      /^job\/worker, which also uses Service db.*scaled to 0/,
    );
  });
});

test('a cause that only the log shows is not blamed on whatever changed before it', async () => {
  await replace('clash', job('clash', usesDatabase).replace('hostNetwork: false, ', ''));
  await shop.gantry('patch service/cache --type merge -p {"spec":{"ports":[{"port":1}]}}');
  await shop.apply(
    '{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: new}, spec: {podSelector: {}, ingress: [{}]}}',
  );
  await shop.crash('clash', 'bind: Address already in use');
  expect(await shop.why('clash')).toMatchObject({
    cause: expect.stringMatching(/hostNetwork: false$/),
    fix: expect.stringContaining('patch job/clash'),
  });
});

test('a Service that was pointed to another ready server is reverted', async () => {
  await shop.gantry('patch service/db -p {"spec":{"selector":{"gantry.dev/job":"cache"}}}');
  await shop.pass(15);
  await shop.failRequests('web', 'error: relation "orders" does not exist');
  expect(await shop.why('web')).toMatchObject({ certainty: 'Suspected', fix: 'gantry undo service/db' });
});

test('a load balancer with only a private address gets a warning once a node has a public one', async () => {
  await shop.gantry('patch service/db -p {"spec":{"type":"LoadBalancer"}}');
  await shop.report(Service, 'db', { loadBalancer: { ingress: [{ ip: '10.1.0.5' }] } });
  expect(await shop.gantry('why service/db')).not.toContain('Warning');
  await shop.report(Node, 'n1', { addresses: [{ type: 'ExternalIP', address: '203.0.113.2' }] });
  expect(await shop.gantry('why service/db')).toContain(
    'Warning: Service db has only the private address 10.1.0.5',
  );
});

describe('a Secret with which the job has worked', () => {
  beforeEach(async () => {
    await shop.apply(secret('postgres://app:second-secret@db/shop'));
    await shop.start('web');
  });

  test('is not blamed for a password that is refused minutes later', async () => {
    await shop.pass(300);
    await shop.failRequests('web', refused);
    expect((await shop.why('web')).cause).not.toContain('secret/login');
  });

  test('is not blamed if the next task crashes', async () => {
    await shop.pass(20);
    await shop.gantry('rollout restart job/web');
    await shop.start('web');
    await shop.crash('web', 'Bad file format');
    expect((await shop.why('web')).cause).not.toContain('secret/login');
  });
});

test('a server that logs other lines since it changed its role is not said to hang', async () => {
  shop.timedLog('db', [200, 60, 'I am the leader'], [59, 0, 'I am a replica']);
  expect((await shop.why('db')).suspects).toEqual([]);
});

test('no undo is advised for one object of a deleted application', async () => {
  await shop.gantry('annotate service/db gantry.dev/application=default/database');
  await shop.gantry('delete service/db');
  await shop.failRequests('web', 'Error: getaddrinfo ENOTFOUND db');
  expect(await shop.why('web')).toMatchObject({
    cause: expect.stringContaining('was deleted'),
    fix: undefined,
  });
});

test("no new selector is advised for a Service that selects by a program's role", async () => {
  await shop.gantry('label task/db-0-1 role=primary');
  await shop.gantry('patch service/db -p {"spec":{"selector":{"role":"replica"}}}');
  shop.jump(7200);
  const { cause, remedies } = JSON.parse(await shop.gantry('why service/db -o json'));
  expect(cause).toContain('sets the label role');
  expect(JSON.stringify(remedies)).not.toContain('patch');
});

test('a task that waits for a node is traced to the job that preempted its predecessor', async () => {
  const { client } = shop.cluster;
  const namespace = 'default';
  const message = 'preempted by default/worker-0-4 on node n1';
  await client.commit({
    mode: 'AllOrNothing',
    binds: [],
    evictions: [{ namespace, name: 'web-0-3', reason: 'Preempted', message }],
  });
  await shop.stop('web');
  const owner = await client.get(Job, { namespace, name: 'web' });
  await client.create(Task, {
    metadata: { namespace, name: 'web-0-9', ownerReferences: [ownerReference(owner)] },
    spec: { ...owner.spec.template.spec, job: 'web' },
  });
  await shop.report(Task, 'web-0-9', {
    pending: {
      reason: 'Unschedulable',
      message: '1 insufficient cpu',
      since: timestamp(shop.cluster.clock.now()),
    },
  });
  await shop.pass(60);
  expect(JSON.parse(await shop.gantry('why task/web-0-9 -o json'))).toMatchObject({
    cause: expect.stringContaining('job/worker, which has a higher priority, preempted task web-0-3'),
    origin: { name: 'worker' },
  });
});

test('a failed task without a job is not suspected of harming its own claim', async () => {
  await shop.apply(
    '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}',
    '{apiVersion: v1, kind: Pod, metadata: {name: alone}, spec: {containers: [{name: main, image: busybox, volumeMounts: [{name: data, mountPath: /data}]}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}}',
  );
  await shop.report(Node, 'n1', {
    volumeDirectory: '/volumes',
    allocatable: { 'ephemeral-storage': '100Gi' },
  });
  await shop.cluster.client.commit({
    mode: 'AllOrNothing',
    binds: [{ namespace: 'default', name: 'alone', node: 'n1' }],
  });
  const now = timestamp(shop.cluster.clock.now());
  const state = { terminated: { exitCode: 137, reason: 'Error', startedAt: now, finishedAt: now } };
  await shop.report(Task, 'alone', {
    phase: 'Running',
    startTime: now,
    conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: now }],
    containerStatuses: [
      {
        name: 'main',
        ready: false,
        restartCount: 1,
        state: { waiting: { reason: 'CrashLoopBackOff' } },
        lastState: state,
      },
    ],
  });
  for (const type of ['pod', 'task'])
    expect(await shop.gantry(`why ${type}/alone -o json`)).not.toContain('also uses');
});
