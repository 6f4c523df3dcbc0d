/** A real deployer and Git server, with the controllers that let the deployer sleep and that size its job. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  applicationDigest,
  objectsDigest,
  watchedObjects,
} from '../../../../api/kinds/applications/idle-digests.ts';
import { desiredTaskCount } from '../../../../api/kinds/jobs/job-state.ts';
import {
  Application,
  ConfigMap,
  Event,
  Job,
  Namespace,
  Secret,
  Service,
} from '../../../../api/kinds/resources.ts';
import { objectPath } from '../../../../client/resource-path.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { onClock } from '../../../../cluster/testing/test-cluster.ts';
import { previewController } from '../../../../controllers/applications/previews/reconcile.ts';
import { applicationController } from '../../../../controllers/applications/reconcile.ts';
import { maxSleepMs } from '../../../../controllers/applications/sleep/decide.ts';
import {
  deployerSleepController,
  maxChecksPerNamespace,
} from '../../../../controllers/applications/sleep/reconcile.ts';
import { jobAutoscalerController } from '../../../../controllers/autoscaling/horizontal-autoscaler/job-autoscaler.ts';
import { addressRanges } from '../../../../lib/address-guard.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { quietMs } from '../../../../operations/apps/deployer/deployer.ts';
import { controllers } from '../../../cli/workflows/workflow-line.ts';
import { eventually } from '../../../kit/eventually.ts';
import { list, object, settings } from '../../../operations/apps/app-objects.ts';
import { type DeployerRig, deployerRig } from '../../../operations/apps/deployer-rig.ts';

let rig: DeployerRig;
let runtime: ControllerRuntime | undefined;

async function startControllers(allowed = '127.0.0.1/32') {
  await runtime?.stop({ graceMs: 0 });
  const { clock, random } = rig.cluster;
  const client = rig.cluster.clientAs(controllers);
  runtime = new ControllerRuntime({
    logger: silentLogger,
    client,
    clock,
    random,
    component: 'test',
  })
    .add(applicationController)
    .add(deployerSleepController({ allowed: addressRanges(allowed) }))
    .add(jobAutoscalerController())
    .add(previewController());
  const started = runtime.start();
  await rig.cluster.until(() => runtime?.hasSynced);
  await started;
}

beforeEach(async () => {
  rig = await deployerRig();
  await rig.git.push({ 'shop.json': list(settings({ level: '1' })) });
  await startControllers();
});
afterEach(async () => {
  await runtime?.stop({ graceMs: 0 });
  await rig.stop();
});

const key = (name: string, namespace = 'default') => ({ namespace, name });
const job = () => rig.client.get(Job, key('shop-deployer'));
const tasks = async () => desiredTaskCount(await job());
const edit = (body: Record<string, unknown>) =>
  rig.client.patch(Job, key('shop-deployer'), { type: 'merge', body });
const why = async () => (await rig.gantry('why application/shop')).out;
const reasonsToStay = async () =>
  (await rig.client.list(Event)).items.flatMap(({ reason, message }) =>
    reason === 'DeployerAwake' ? message : [],
  );

/** Lets virtual time pass, in steps that are shorter than the timeout of a check. */
async function pass(ms: number, stepMs = 5000) {
  for (let left = ms; left >= 0; left -= stepMs) {
    await rig.clock.advance(Math.min(left, stepMs));
    await eventually('the controllers are idle', async () => {
      await rig.clock.advance(10);
      return runtime!.idle;
    });
  }
}

/** Runs a deployer until it has recorded that it is idle, and gives the controllers time to stop it. */
async function rest({ run, step }: Pick<DeployerRig, 'run' | 'step'> = rig) {
  await run();
  await pass(quietMs);
  await step();
  await pass(15_000);
}

async function fallAsleep(flags = '') {
  await rig.create(flags);
  await rest();
  expect(await tasks()).toBe(0);
}

test('an idle deployer has no task, stays asleep across a restart of the controllers, and is Healthy on their checks', async () => {
  await fallAsleep();
  await startControllers();
  await pass(360_000);
  await rig.client.patch(
    Job,
    key('shop-deployer'),
    { type: 'merge', body: { status: { phase: 'Running' } } },
    { subresource: 'status' },
  );
  expect([await tasks(), await why()]).toEqual([0, expect.stringMatching(/^application\/shop is Healthy/)]);
  await runtime?.stop({ graceMs: 0 });
  await rig.clock.advance(360_000);
  expect(await why()).toMatch(/is Unknown\nCause: .*has reported no check/);
});

describe('a sleeping deployer wakes', () => {
  const patch = (body: Record<string, unknown>) =>
    rig.client.patch(Application, key('shop'), { type: 'merge', body });

  test.each<[string, () => Promise<unknown>]>([
    ['a change of the spec', () => patch({ spec: { timeout: '5m' } })],
    ['a request', () => patch({ metadata: { annotations: { 'gantry.dev/request': 'sync/1' } } })],
    ['an edit of its job', () => rig.gantry('set env job/shop-deployer A=b')],
    [
      'a connection to its Service',
      () => rig.client.raw(objectPath(Job, key('shop-deployer'), 'demand'), { method: 'POST', body: {} }),
    ],
  ])('at once after %s, and keeps running without a new record', async (_name, act) => {
    await fallAsleep('--interval=1h');
    await onClock(rig.clock, act());
    await pass(100);
    expect([await tasks(), (await rig.read()).status.idle]).toEqual([1, undefined]);
    await pass(30_000);
    expect(await tasks()).toBe(1);
  });

  test.each<[string, () => Promise<unknown>]>([
    ['a push', () => rig.git.push({ 'shop.json': list(settings({ level: '2' })) })],
    [
      'a changed member',
      () => rig.client.patch(ConfigMap, key('settings'), { type: 'merge', body: { data: { level: '9' } } }),
    ],
    ['a deleted member', () => rig.client.delete(ConfigMap, key('settings'))],
    ['the deletion of its webhook secret', () => rig.client.delete(Secret, key('shop-webhook'))],
    ['a failure of the Git server', async () => Object.assign(rig.server, { isDown: true })],
  ])('within the interval after %s', async (_name, act) => {
    await fallAsleep();
    await act();
    await pass(30_000);
    expect(await tasks()).toBe(1);
  });

  test('for a member that the controllers do not cache, reverts it, and sleeps again', async () => {
    await rig.git.push({
      'more.json': object('v1', 'ReplicationController', 'old', {
        spec: {
          replicas: 0,
          template: { metadata: { labels: { a: 'b' } }, spec: { containers: [{ name: 'a', image: 'a' }] } },
        },
      }),
    });
    await fallAsleep('--revert-drift');
    await rig.gantry('scale rc/old --replicas=2');
    await pass(30_000);
    expect(await tasks()).toBe(1);
    await rest(await rig.newDeployer());
    expect([await tasks(), rig.log.at(-1)]).toEqual([0, expect.stringContaining('old')]);
  });

  test('to try a rejected commit again, after pauses that grow although each try has a new task', async () => {
    await rig.git.push({ 'shop.json': '{' });
    await fallAsleep('--interval=1h');
    await pass(30_000);
    expect(await tasks()).toBe(1);
    await rest(await rig.newDeployer());
    await pass(60_000);
    expect(await tasks()).toBe(0);
    await pass(30_000);
    expect(await tasks()).toBe(1);
  });

  test('after six hours at the latest', async () => {
    await fallAsleep('--interval=24h');
    await pass(maxSleepMs - 600_000, 600_000);
    expect(await tasks()).toBe(0);
    await pass(600_000, 600_000);
    expect(await tasks()).toBe(1);
  });

  test('for a new branch with a preview, and when that preview makes a release', async () => {
    await fallAsleep('--previews=try/*');
    await rig.git.git('push', 'origin', 'main:try/one');
    await pass(30_000);
    expect(await tasks()).toBe(1);
    await rig.run();
    await pass(1000);
    await rest();
    expect(await tasks()).toBe(1);
    const { namespace } = (await rig.read()).status.previews![0]!;
    const child = await rig.newDeployer(namespace);
    await child.run();
    await rest();
    expect(await tasks()).toBe(0);
    await rig.gantry(`annotate application shop -n ${namespace} gantry.dev/request=rollback/1/a`);
    await child.run();
    await pass(30_000);
    expect(await tasks()).toBe(1);
  });
});

test('a deployer whose loops all run records that it is idle', async () => {
  await rig.create('--interval=1h');
  await rig.run();
  rig.deployer.start();
  try {
    await eventually('the deployer may sleep', async () => {
      await pass(1000);
      return (await rig.read()).status.idle?.asleep;
    });
  } finally {
    await onClock(rig.clock, rig.deployer.stop());
  }
});

test('a push to another branch leaves the deployer asleep', async () => {
  await fallAsleep();
  await rig.git.git('checkout', '-b', 'other');
  await rig.git.push({ note: 'a' });
  await pass(60_000);
  expect(await tasks()).toBe(0);
});

test('a webhook that arrives just before the task ends keeps it running', async () => {
  await rig.create('--interval=1h');
  await rig.run();
  await pass(quietMs);
  await rig.step();
  await pass(5000);
  expect((await rig.read()).status.idle?.asleep).toBeDefined();
  await rig.deployer.acceptPush();
  await pass(30_000);
  expect(await tasks()).toBe(1);
});

test('gantry scale stops and starts a deployer that has slept', async () => {
  await fallAsleep();
  expect(await rig.gantry('scale job/shop-deployer --replicas=0')).toMatchObject({ code: 0 });
  await rig.git.push({ note: 'a' });
  await pass(60_000);
  expect([await tasks(), (await job()).spec.scale]).toEqual([0, undefined]);
  await rig.gantry('scale job/shop-deployer --replicas=1');
  await pass(100);
  expect(await tasks()).toBe(1);
});

test('a deployer from before the upgrade sleeps only while its job has the annotation', async () => {
  await rig.create();
  await pass(100);
  await rig.gantry('annotate job shop-deployer gantry.dev/sleep-when-idle-');
  await rest();
  expect([await tasks(), (await job()).spec.scale]).toEqual([1, undefined]);
  await rig.gantry('annotate job shop-deployer gantry.dev/sleep-when-idle=true');
  await pass(75_000);
  expect(await tasks()).toBe(0);
  await rig.gantry('annotate job shop-deployer gantry.dev/sleep-when-idle-');
  await rest();
  expect(await tasks()).toBe(1);
});

test("a user's own scale keeps the deployer running", async () => {
  await fallAsleep();
  await edit({ spec: { scale: { min: 1 } } });
  await rest();
  expect([await tasks(), (await job()).spec.scale?.min]).toEqual([1, 1]);
});

test.each<[string, () => Promise<unknown>, RegExp]>([
  ['the guard forbids the address', () => startControllers('192.0.2.0/24'), /127.0.0.1 is a loopback/],
  ['its job has a proxy', () => rig.gantry('set env job/shop-deployer https_proxy=http://proxy'), /proxy/],
  [
    'a headless Service selects it',
    () =>
      rig.client.create(Service, {
        metadata: key('hooks'),
        spec: { clusterIP: 'None', selector: { 'gantry.dev/job': 'shop-deployer' }, ports: [{ port: 80 }] },
      }),
    /service\/hooks has no cluster IP/,
  ],
])('the deployer keeps running, and an event says why, if %s', async (_name, prepare, reason) => {
  await rig.create();
  await pass(100);
  await prepare();
  await rest();
  expect([await tasks(), await reasonsToStay()]).toEqual([1, [expect.stringMatching(reason)]]);
});

test('the controllers check a private repository, and a new password wakes the deployer', async () => {
  rig.server.login = 'deploy:one';
  await rig.client.create(Secret, {
    metadata: key('git'),
    stringData: { username: 'deploy', password: 'one' },
  });
  await fallAsleep('--secret=git');
  await rig.client.patch(Secret, key('git'), { type: 'merge', body: { stringData: { token: 'two' } } });
  await pass(30_000);
  expect(await tasks()).toBe(1);
});

describe('a tenant who writes the status', () => {
  /** Accepts connections, and never answers. */
  async function silentServer() {
    const sockets: Socket[] = [];
    const server = createServer((socket) => sockets.push(socket.on('error', () => {})));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const stop = () => {
      for (const socket of sockets) socket.destroy();
      server.close();
    };
    return { sockets, stop, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/a.git` };
  }

  /** Records that none of the watched objects exists. */
  async function forge(name: string, source: object, objects: object[] = []) {
    const created = await rig.client.create(Application, {
      metadata: key(name, 'other'),
      spec: { source } as never,
    });
    const forged = { ...created, status: { objects } } as Application;
    const missing = watchedObjects(forged).map((watched) => ({ watched, object: undefined }));
    const idle = {
      application: applicationDigest(forged),
      objects: objectsDigest(forged, missing),
      refs: '',
    };
    await rig.cluster.until(() => rig.client.get(Job, key(`${name}-deployer`, 'other')).catch(() => false));
    await rig.client.updateStatus(Application, { ...forged, status: { ...forged.status, idle } });
  }

  beforeEach(async () => {
    await rig.client.create(Namespace, { metadata: { name: 'other' } });
  });

  test('cannot have a Secret sent that they could not read', async () => {
    const server = await silentServer();
    await rig.client.create(Secret, { metadata: key('git', 'other'), stringData: { password: 'one' } });
    await forge('thief', { url: server.url, secretName: 'git' });
    await pass(1000);
    server.stop();
    const { status } = await rig.client.get(Application, key('thief', 'other'));
    expect([status.idle, server.sockets]).toEqual([undefined, []]);
  });

  test('cannot tell whether an object of another namespace exists', async () => {
    await fallAsleep();
    const server = await silentServer();
    for (const name of ['settings', 'missing'])
      await forge(name, { url: server.url }, [{ apiVersion: 'v1', kind: 'ConfigMap', ...key(name) }]);
    await eventually('both records pass for current', async () => {
      await rig.clock.advance(1);
      return server.sockets.length === 2;
    });
    server.stop();
  });

  test('holds few connections with a server that never answers, and delays no other namespace', async () => {
    await fallAsleep();
    const server = await silentServer();
    for (let index = 0; index < 3 * maxChecksPerNamespace; index++)
      await forge(`slow-${index}`, { url: server.url });
    await eventually('the first checks hang', () => server.sockets.length >= maxChecksPerNamespace);
    expect(server.sockets).toHaveLength(maxChecksPerNamespace);
    await rig.git.push({ note: 'a' });
    await rig.clock.advance(16_000);
    await eventually('the push wakes the deployer', async () => {
      await rig.clock.advance(1);
      return (await tasks()) === 1;
    });
    expect(await reasonsToStay()).toContainEqual(expect.stringContaining('no answer after 10 s'));
    server.stop();
  });
});
