// @module-tag ci
/**
 * Tests that get, describe, tree, the timeline and alerts agree about an outage. The API server and the
 * controllers are real, and the test reports for the tasks as their node would.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  Deployment,
  Ingress,
  Job,
  Lease,
  Role,
  RoleBinding,
  Service,
  StatefulSet,
  Task,
} from '../../api/kinds/resources.ts';
import { microTimestamp, timestamp } from '../../api/meta/object-meta.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { onClock } from '../../cluster/testing/test-cluster.ts';
import { alertDeliveryController } from '../../controllers/monitoring/alerts/delivery/reconcile.ts';
import { jobAlertController } from '../../controllers/monitoring/alerts/reconcile.ts';
import { endpointsController } from '../../controllers/networking/endpoints/reconcile.ts';
import { ingressController } from '../../controllers/networking/ingress/reconcile.ts';
import { deploymentController } from '../../controllers/workloads/deployment/reconcile.ts';
import { jobController } from '../../controllers/workloads/job/reconcile.ts';
import { replicaSetController } from '../../controllers/workloads/replica-set/reconcile.ts';
import { statefulSetController } from '../../controllers/workloads/stateful-set/reconcile.ts';
import { silentLogger } from '../../lib/logger.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const metadata = { namespace: 'default', name: 'web' };
const notify = [{ webhook: { url: 'https://chat.example' } }];
const labels = { app: 'web' };
const container = {
  name: 'main',
  image: 'web',
  resources: { limits: { memory: '64Mi' } },
  readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 },
  env: [{ name: 'PW', valueFrom: { secretKeyRef: { name: 'db', key: 'password' } } }],
  volumeMounts: [{ name: 'scratch', mountPath: '/scratch' }],
};
const template = {
  metadata: { labels },
  spec: { containers: [container], volumes: [{ name: 'scratch', emptyDir: {} }] },
};

let line: CommandLine;
let runtime: ControllerRuntime;
let alerts: string[];

async function startControllers(): Promise<void> {
  const { clock, random, clientAs } = line.cluster;
  const client = clientAs({
    name: 'system:gantry-controllers',
    groups: ['system:gantry', 'system:authenticated'],
  });
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' })
    .add(jobController())
    .add(deploymentController())
    .add(replicaSetController())
    .add(statefulSetController())
    .add(endpointsController())
    .add(ingressController())
    .add(jobAlertController)
    .add(
      alertDeliveryController({
        send: async (_receiver, { alarms }) =>
          void alerts.push(...alarms.map(({ on, message }) => `${on}: ${message}`)),
      }),
    );
  await onClock(clock, runtime.start());
}

beforeEach(async () => {
  line = await commandLine();
  alerts = [];
  await startControllers();
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await line.stop();
});

const pass = (seconds: number): Promise<void> => line.cluster.clock.advance(seconds * 1000);
const ago = (seconds: number): string => timestamp(line.cluster.clock.now() - seconds * 1000);
const output = async (words: string): Promise<string> => (await line.gantry(words)).out;

async function liveTask(): Promise<Task> {
  const { client, clock, until } = line.cluster;
  return until(
    async () =>
      (await onClock(clock, client.list(Task, { namespace: 'default' }))).items.find(
        ({ status }) => status.phase !== 'Failed',
      ),
    { limitMs: 400_000, stepMs: 1000 },
  );
}

async function report(status: object): Promise<void> {
  await line.cluster.client.patch(
    Task,
    (await liveTask()).metadata,
    { type: 'merge', body: { status } },
    { subresource: 'status' },
  );
  await pass(2);
}

function running(ready: boolean, fields: object = {}): object {
  return {
    phase: 'Running',
    conditions: [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: ago(0) }],
    containerStatuses: [
      { name: 'main', ready, restartCount: 0, state: { running: { startedAt: ago(10) } }, ...fields },
    ],
  };
}

const failingProbe = (): object => running(false, { readinessFailure: 'connection refused' });
const evicted = (): object => ({ phase: 'Failed', reason: 'Evicted', message: 'the volume is full' });
const crashed = (reason: string): object =>
  running(true, {
    restartCount: 3,
    lastState: { terminated: { exitCode: 3, reason, startedAt: ago(140), finishedAt: ago(20) } },
  });

async function startService(): Promise<void> {
  await line.cluster.client.create(Job, { metadata, spec: { type: 'Service', notify, template } as never });
  await report(running(true));
}

const drain = async (): Promise<unknown> => line.cluster.endTasks((await liveTask()).metadata.name);

test.each<[string, string, string, () => Promise<unknown>]>([
  ['CrashLoopBackOff', 'Degraded', 'exited with code 3', () => report(crashed('Error'))],
  ['OOMKilled', 'Degraded', 'out of memory .limit 64Mi', () => report(crashed('OOMKilled'))],
  ['ReadinessProbeFailed', 'Unavailable', 'connection refused', () => report(failingProbe())],
  ['Evicted', 'Unavailable', 'the volume is full', () => report(evicted())],
  ['NodeLost', 'Unavailable', 'is unreachable', () => report({ phase: 'Unknown' })],
  ['TaskDeleted', 'Unavailable', 'evicted or deleted', drain],
  [
    'Unschedulable',
    'Unavailable',
    'no node fits',
    async () => {
      await drain();
      await report({ pending: { reason: 'Unschedulable', message: 'no node fits', since: ago(0) } });
    },
  ],
])('every view reports %s as %s, and then the recovery', async (reason, state, detail, fail) => {
  await startService();
  await fail();
  await pass(80);
  for (const words of ['get job web -o wide', 'tree job/web'])
    expect(await output(words)).toMatch(new RegExp(`web .* ${reason} .*${detail}`));
  const described = await output('describe job web');
  expect(described).toMatch(new RegExp(`Health: +${state} since .*\nCause: +${reason}: .*${detail}`));
  expect(described).not.toContain('of 1 tasks are up to date');
  expect(await output('timeline job/web --warnings')).toMatch(
    new RegExp(`job/web +${state} +${reason}: .*${detail}`),
  );
  expect(alerts).toEqual([expect.stringMatching(`^Failed: .*${detail}`)]);
  await report(running(true));
  expect(await output('get job web')).toMatch(/1\/1 +Running/);
  expect(await output('describe job web')).not.toContain('Health:');
  expect(await output('timeline job/web')).toMatch(/job\/web +Recovered/);
  await pass(320);
  expect(alerts.slice(1)).toEqual([expect.stringMatching(`^Recovered: the problem has ended .*${detail}`)]);
});

test('a crash-looping task is not shown as running while its container is up', async () => {
  await startService();
  await report(crashed('Error'));
  for (const words of ['get tasks -o wide', 'tree job/web', 'describe job web'])
    expect(await output(words)).toMatch(/web-0-0 .*CrashLoopBackOff.*exited with code 3/);
});

test.each([
  ['RepeatedEvictions', evicted, /job\/web +Unavailable/g],
  ['RepeatedOutages', failingProbe, /web-0-0 +NotReady +ReadinessProbeFailed.*?web-0-0 +Ready/gs],
])(
  '%s are each in the timeline and raise one alert, even if the controllers are killed',
  async (reason, failure, entry) => {
    await startService();
    for (let outage = 1; outage <= 5; outage++) {
      await report(failure());
      await runtime.stop({ graceMs: 0 });
      await startControllers();
      await report(running(true));
      await pass(70);
      expect(alerts).toHaveLength(outage < 3 ? 0 : 1);
    }
    expect(await output('get job web')).toMatch(new RegExp(`1/1 +${reason}`));
    expect((await output('timeline job/web')).match(entry)).toHaveLength(5);
    await pass(300);
    expect(alerts.map((alert) => alert.split(':')[0])).toEqual(['Failed', 'Recovered']);
  },
);

test.each([Deployment, StatefulSet])(
  'a $kind shows its outage, and keeps the alert rules of its job',
  async (resource) => {
    const { client } = line.cluster;
    const name = `${resource.plural}/web`;
    await client.create(resource as typeof Deployment, {
      metadata,
      spec: { selector: { matchLabels: labels }, template } as never,
    });
    await report(running(true));
    expect((await line.gantry(['patch', 'job/web', '-p', JSON.stringify({ spec: { notify } })])).code).toBe(
      0,
    );
    expect((await line.gantry(['patch', name, '-p', '{"spec":{"minReadySeconds":1}}'])).code).toBe(0);
    await report(failingProbe());
    await pass(80);
    expect((await client.get(Job, metadata)).spec.update.minReadySeconds).toBe(1);
    expect(await output(`describe ${name}`)).toMatch(/Cause: +ReadinessProbeFailed/);
    expect((await output(`tree ${name}`)).split('\n')[1]).toContain('ReadinessProbeFailed');
    expect(await output(`timeline ${name}`)).toMatch(/Unavailable +ReadinessProbeFailed/);
    expect(alerts).toEqual([expect.stringContaining('connection refused')]);
  },
);

test('an Ingress does not count a backend that listens on another port', async () => {
  const { client } = line.cluster;
  await startService();
  await client.create(Service, { metadata, spec: { selector: labels, ports: [{ port: 80 }] } });
  const paths = [
    { path: '/', pathType: 'Prefix' as const, backend: { service: { name: 'web', port: { number: 80 } } } },
  ];
  await client.create(Ingress, { metadata, spec: { rules: [{ host: 'web.example', http: { paths } }] } });
  await report({ addresses: ['10.1.0.5'] });
  expect(await output('get ingress')).toContain('1/1');
  await report({ listeningPorts: [{ port: 8081 }] });
  expect(await output('get ingress')).toMatch(/0\/1 .*PortNotListening/);
  for (const kind of ['ingress', 'service'])
    expect(await output(`describe ${kind} web`)).toMatch(
      /Health: +Unavailable\nCause: .*listens on 8081, not on 80/,
    );
});

test('a user who may not read tasks or events learns nothing about them', async () => {
  const { client } = line.cluster;
  await startService();
  await report(failingProbe());
  await client.create(Service, { metadata, spec: { selector: labels, ports: [{ port: 80 }] } });
  await client.create(Role, {
    metadata,
    rules: [{ apiGroups: ['*'], resources: ['services', 'endpointslices'], verbs: ['get', 'list'] }],
  });
  await client.create(RoleBinding, {
    metadata,
    roleRef: { apiGroup: Role.group, kind: 'Role', name: 'web' },
    subjects: [{ kind: 'User', name: 'eve' }],
  } as never);
  const user = { name: 'eve', groups: ['system:authenticated'] };
  expect((await line.gantry('describe service web', { user })).out).toMatch(/Health: +Unknown/);
  expect(await line.gantry('timeline job/web', { user })).toMatchObject({ code: 1, out: '' });
});

test('describe task names the sources of variables and mounts', async () => {
  await startService();
  expect(await output('describe task web-0-0')).toMatch(
    /PW=<key password of Secret db>\n +Mounts: +\/scratch from scratch \(emptyDir, rw\)/,
  );
});

test('a user of one namespace learns since when the controllers are down, and nothing else about them', async () => {
  const { client, clock, clientAs } = line.cluster;
  const user = { name: 'ann', groups: ['system:authenticated'] };
  await client.create(RoleBinding, {
    metadata,
    subjects: [{ kind: 'User', name: 'ann' }],
    roleRef: { kind: 'ClusterRole', name: 'view' },
  });
  const renewedMs = clock.now() - 60_000;
  await client.create(Lease, {
    metadata: { namespace: 'kube-system', name: 'gantry-controllers' },
    spec: { holderIdentity: 'server-1', renewTime: microTimestamp(renewedMs) },
  });
  await client.create(Job, { metadata, spec: { type: 'Service', template } });
  expect((await line.gantry('describe job/web', { user })).out).toMatch(
    /Unknown since .*\nCause: +ControllersDown/,
  );
  expect((await line.gantry('tree job/web', { user })).out).toMatch(/job\/web +ControllersDown/);
  expect(await clientAs(user).raw('/controllers-status')).toEqual({
    controllersDownSince: timestamp(renewedMs),
  });
});

test.each([-3_600_000, 3_600_000])(
  "a leader's clock that is off by %i ms does not change its state",
  async (skewMs) => {
    const { client, clock } = line.cluster;
    const lease = await client.create(Lease, {
      metadata: { namespace: 'kube-system', name: 'gantry-controllers' },
    });
    await client.update(Lease, { ...lease, spec: { renewTime: microTimestamp(clock.now() + skewMs) } });
    await clock.advance(1000);
    expect(await client.raw('/controllers-status')).toEqual({});
    await clock.advance(30_000);
    expect(await client.raw('/controllers-status')).toHaveProperty('controllersDownSince');
  },
);
