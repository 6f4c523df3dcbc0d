// @module-tag ci
/** Tests the order in which the deployer writes and deletes objects that depend on each other. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  Application,
  ClusterRoleBinding,
  ConfigMap,
  Ingress,
  Job,
  Node,
  Secret,
  Service,
  StatefulSet,
  Task,
} from '../../../api/kinds/resources.ts';
import { ownerReference, timestamp } from '../../../api/meta/object-meta.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { onClock } from '../../../cluster/testing/test-cluster.ts';
import { jobController } from '../../../controllers/workloads/job/reconcile.ts';
import { statefulSetController } from '../../../controllers/workloads/stateful-set/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import type { AppAccess } from '../../../operations/apps/app-access.ts';
import { runDeletionHooks } from '../../../operations/apps/hooks.ts';
import { finishPruning } from '../../../operations/apps/plan/finish-pruning.ts';
import { handOver, handOverHostNames } from '../../../operations/apps/plan/hand-over.ts';
import { desiredOfRelease } from '../../../operations/apps/release-records.ts';
import { Discovery } from '../../../operations/objects/discovery.ts';
import { controllersUser } from '../../controllers/workloads/kubernetes/workload-cluster.ts';
import { claim, finishRollouts, imageOf, list, object, service, settings } from './app-objects.ts';
import { accountOf, type DeployerRig, deployerRig } from './deployer-rig.ts';

let rig: DeployerRig;
beforeEach(async () => {
  rig = await deployerRig();
});
afterEach(() => rig.stop());

const namespace = 'default';
const key = (name: string) => ({ namespace, name });
const namesOf = async (resource: Parameters<DeployerRig['client']['list']>[0]) =>
  (await rig.client.list(resource, { namespace })).items.map(({ metadata }) => metadata.name);
const writes = () => rig.log.filter((text) => / (created|configured|pruned)$/.test(text));
const annotated = (one: { metadata: object }, annotations: object) => ({
  ...one,
  metadata: { ...one.metadata, annotations },
});
const accessOf = (): AppAccess => {
  const client = rig.cluster.clientAs(accountOf(namespace));
  const { clock, signal } = rig;
  const onProgress = (text: string) => void rig.log.push(text);
  return { client, clock, signal, ...key('shop'), discovery: new Discovery(client, clock), onProgress };
};

async function push(...objects: object[]): Promise<void> {
  await rig.git.push({ 'shop.json': JSON.stringify(list(...objects), undefined, 1) });
  if (!(await rig.read().catch(() => undefined))) await rig.create();
  rig.log.length = 0;
}

/** Returns the record of the commit's release. */
async function release(...objects: object[]) {
  await push(...objects);
  return (await rig.run()).releases?.at(-1);
}

async function rollBack() {
  await rig.gantry('app rollback shop --no-wait');
  return (await rig.run()).releases?.at(-1);
}

// Public case 72
test('a commit may add a field to a definition and use it', async () => {
  await rig.client.create(ClusterRoleBinding, {
    metadata: { name: 'deployer' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', ...key('deployer') }],
  });
  const definition = (...fields: string[]) => {
    const properties = Object.fromEntries(fields.map((field) => [field, { type: 'string' }]));
    const openAPIV3Schema = { type: 'object', properties: { spec: { type: 'object', properties } } };
    return object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'lamps.example.com', {
      spec: {
        group: 'example.com',
        scope: 'Cluster',
        names: { kind: 'Lamp', plural: 'lamps' },
        versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
      },
    });
  };
  const lamp = (spec: object) => object('example.com/v1', 'Lamp', 'desk', { spec });
  await release(lamp({ watts: '5' }), definition('watts'));
  expect(await release(lamp({ colour: 'red' }), definition('watts'))).toMatchObject({ phase: 'Rejected' });
  expect(await release(lamp({ colour: 'red' }), definition('watts', 'colour'))).toMatchObject({
    phase: 'Succeeded',
  });
  expect(await rig.client.raw('/apis/example.com/v1/lamps/desk')).toMatchObject({ spec: { colour: 'red' } });
});

describe('a renamed object', () => {
  const exposed = (name: string, nodePort: number) =>
    object('v1', 'Service', name, { spec: { type: 'NodePort', ports: [{ port: 80, nodePort }] } });
  const nodePorts = async () =>
    (await rig.client.list(Service, { namespace })).items.flatMap(({ metadata, spec }) =>
      spec.type === 'NodePort' ? `${metadata.name}:${spec.ports?.[0]?.nodePort}` : [],
    );
  const writer = (name: string) => {
    const containers = [
      { name: 'main', image: 'db:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    ];
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    return service(name, '', { template: { spec: { containers, volumes } } });
  };

  // Public case 77
  test('takes a node port over, and a rollback hands it back', async () => {
    await release(exposed('web', 31777));
    expect(await release(exposed('frontend', 31777), service('api', 'shop:bad'))).toMatchObject({
      phase: 'RolledBack',
    });
    expect(await nodePorts()).toEqual(['web:31777']);
    await release(exposed('frontend', 31777));
    expect(await nodePorts()).toEqual(['frontend:31777']);
    await rollBack();
    expect(await nodePorts()).toEqual(['web:31777']);
    await rig.client.create(Service, { ...exposed('foreign', 31778), metadata: key('foreign') });
    expect(await release(exposed('web', 31778))).toMatchObject({
      phase: 'Rejected',
      message: expect.stringContaining('needs node port 31778, but service/foreign has it'),
    });
  });

  test('takes a fixed cluster IP and a host name over', async () => {
    const plain = (name: string, spec = {}) =>
      object('v1', 'Service', name, { spec: { ports: [{ port: 80 }], ...spec } });
    await release(plain('web'));
    const { clusterIP } = (await rig.client.get(Service, key('web'))).spec;
    await release(plain('frontend', { clusterIP }));
    expect((await rig.client.get(Service, key('frontend'))).spec.clusterIP).toBe(clusterIP);

    const site = (name: string, host: string) => ({
      ...object('networking.k8s.io/v1', 'Ingress', name, { spec: { rules: [{ host }] } }),
      metadata: key(name),
    });
    await release(site('old', 'shop.example.com'), site('other', 'blog.example.com'));
    await handOverHostNames(accessOf(), [site('new', 'shop.example.com')]);
    expect(await namesOf(Ingress)).toEqual(['other']);
  });

  // Public case 69
  test('writes to a claim only once the tasks of the old workload have stopped', async () => {
    await release(claim('data'), writer('db'));
    const old = await rig.client.get(Job, key('db'));
    const metadata = { ...key('db-0'), ownerReferences: [{ ...ownerReference(old), controller: true }] };
    await rig.client.create(Task, { metadata, spec: old.spec.template.spec } as never);
    await push(claim('data'), writer('postgres'));
    await rig.deployer.checkSource(rig.signal);
    await rig.step();
    const wanted = await desiredOfRelease(accessOf(), await rig.read(), 2);
    // The second attempt is that of a restarted deployer, which no longer finds the old job.
    for (const _attempt of [1, 2])
      await expect(onClock(rig.clock, handOver(accessOf(), wanted, { timeoutMs: 2000 }))).rejects.toThrow(
        'waiting for task/db-0 to stop using pvc/data',
      );
    expect(await namesOf(Job)).toEqual([]);
    await rig.cluster.endTasks('db-0');
    expect((await rig.run()).release).toBe(2);
    rig.log.length = 0;
    await rollBack();
    expect(rig.log.filter((text) => /hands|created/.test(text))).toEqual([
      'job/postgres hands pvc/data over to job/db',
      'job/db created',
    ]);
  });

  test('is rejected if the old writer of its claim must not be pruned', async () => {
    await release(
      claim('data'),
      annotated(writer('db'), { 'argocd.argoproj.io/sync-options': 'Prune=false' }),
    );
    expect(await release(claim('data'), writer('postgres'))).toMatchObject({
      phase: 'Rejected',
      message: expect.stringContaining('needs pvc/data, but job/db has it'),
    });
    expect(await namesOf(Job)).toEqual(['db']);
  });
});

// Public case 75
test('a list that a template has left empty counts as unset', async () => {
  const containers = [{ name: 'main', image: 'shop:1', ports: null, volumeMounts: null }];
  const web = service('web', '', { template: { spec: { containers, initContainers: null, volumes: null } } });
  const address = object('v1', 'Service', 'address', { spec: { ports: [{ port: 80 }], externalIPs: null } });
  const route = object('networking.k8s.io/v1', 'Ingress', 'route', { spec: { rules: null } });
  expect(await release(web, address)).toMatchObject({ phase: 'Succeeded' });
  await expect(handOverHostNames(accessOf(), [route])).resolves.toBeUndefined();
});

test('a ConfigMap is pruned only once no task uses it', async () => {
  const generated = (name: string) => object('v1', 'ConfigMap', name);
  await release(generated('settings-1'));
  const containers = [
    { name: 'main', image: 'report:1', envFrom: [{ configMapRef: { name: 'settings-1' } }] },
  ];
  await rig.client.create(Task, { metadata: key('report'), spec: { containers } } as never);
  await release(generated('settings-2'));
  await finishPruning(accessOf(), await rig.read());
  expect((await rig.read()).status.objects?.[0]).toMatchObject({
    name: 'settings-1',
    kept: 'task/report still uses it',
    prunePending: true,
  });
  expect(await namesOf(ConfigMap)).toContain('settings-1');
  await rig.cluster.endTasks('report');
  await finishPruning(accessOf(), await rig.read());
  expect(await namesOf(ConfigMap)).not.toContain('settings-1');
  expect((await rig.read()).status.objects).toMatchObject([{ name: 'settings-2' }]);
});

test('an editor cannot make the deployer prune an object of the running release', async () => {
  await release(settings({}));
  const body = [{ op: 'add', path: '/status/objects/0/prunePending', value: true }];
  await rig.client.patch(Application, key('shop'), { type: 'json', body }, { subresource: 'status' });
  await finishPruning(accessOf(), await rig.read());
  expect(await namesOf(ConfigMap)).toContain('settings');
  expect((await rig.read()).status.objects?.[0]?.prunePending).toBeUndefined();
});

// Reliability finding 7
test('the deployer rejects a rollback of which one write would fail, and writes nothing', async () => {
  const token = (level: string, immutable: boolean) =>
    object('v1', 'Secret', 'token', { immutable, stringData: { level } });
  await release(settings({ level: '1' }), token('1', false));
  await release(settings({ level: '2' }), token('2', true));
  rig.log.length = 0;
  expect(await rollBack()).toMatchObject({ phase: 'Rejected', restores: 1 });
  expect(writes()).toEqual([]);
});

// Public case 76
test('a rollback keeps the replicas of an autoscaled workload', async () => {
  const autoscaler = object('autoscaling/v2', 'HorizontalPodAutoscaler', 'api', {
    spec: { maxReplicas: 5, scaleTargetRef: { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'api' } },
  });
  await release(service('api', 'shop:1', { replicas: 1 }), autoscaler);
  await release(service('api', 'shop:2'), autoscaler);
  await rig.gantry('scale job/api --replicas 3');
  await rollBack();
  expect([await imageOf(rig.client, 'api'), (await rig.client.get(Job, key('api'))).spec.replicas]).toEqual([
    'shop:1',
    3,
  ]);
});

// Public case 68
test("a StatefulSet's rollback replaces the pod that is stuck on the bad template", async () => {
  const { client, clock, cluster } = rig;
  const options = { logger: silentLogger, clock, random: cluster.random, component: 'test' };
  const runtime = new ControllerRuntime({ ...options, client: cluster.clientAs(controllersUser) });
  for (const definition of [statefulSetController(), jobController()]) runtime.add(definition);
  const ready = () => [{ type: 'Ready', status: 'True', lastTransitionTime: timestamp(clock.now()) }];
  const setStatus = (resource: typeof Node | typeof Task, name: object, status: object) =>
    client.patch(
      resource as typeof Task,
      name as never,
      { type: 'merge', body: { status } },
      { subresource: 'status' },
    );
  const allocatable = { cpu: '64', memory: '64Gi', pods: '110' };
  await client.create(Node, { metadata: { name: 'n1' } });
  await setStatus(Node, { name: 'n1' }, { capacity: allocatable, allocatable, conditions: ready() });
  await onClock(clock, runtime.start());
  const runPods = async () => {
    for (const { metadata, spec, status } of (await client.list(Task)).items)
      if (metadata.deletionTimestamp) await cluster.endTasks(metadata.name);
      else if (status.phase !== 'Running' && spec.containers[0]?.image !== 'broken') {
        await client.commit({ mode: 'Incremental', binds: [{ ...key(metadata.name), node: 'n1' }] });
        await setStatus(Task, metadata, {
          phase: 'Running',
          conditions: ready(),
          startTime: timestamp(clock.now()),
        });
      }
  };
  const deploy = async (image: string) => {
    const labels = { app: 'db' };
    const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image }] } };
    await push(
      object('apps/v1', 'StatefulSet', 'db', {
        spec: { replicas: 2, serviceName: 'db', selector: { matchLabels: labels }, template },
      }),
    );
    await rig.gantry(['patch', 'application/shop', '--type=merge', '-p', '{"spec":{"timeout":"15s"}}']);
    await rig.deployer.checkSource(rig.signal);
    await rig.deployer.advance(rig.signal);
    while ((await rig.read()).status.releases?.some(({ phase }) => /Underway|RollingBack/.test(phase))) {
      let isOver = false;
      const step = rig.deployer.advance(rig.signal).finally(() => {
        isOver = true;
      });
      while (!isOver) {
        await runPods();
        await clock.advance(250);
      }
      await step;
    }
    return (await rig.read()).status.releases?.at(-1)?.phase;
  };
  try {
    expect([await deploy('db:1'), await deploy('broken')]).toEqual(['Succeeded', 'RolledBack']);
    expect(rig.log).toContain('pod/db-1 deleted, because it is not ready and has an outdated template');
    expect((await client.get(StatefulSet, key('db'))).status).toMatchObject({
      readyReplicas: 2,
      updatedReplicas: 2,
    });
  } finally {
    await runtime.stop({ graceMs: 0 });
  }
});

describe("Argo CD's and Flux's annotations", () => {
  const argo = (one: { metadata: object }, entries: Record<string, string>) =>
    annotated(
      one,
      Object.fromEntries(
        Object.entries(entries).map(([name, value]) => [`argocd.argoproj.io/${name}`, value]),
      ),
    );
  const batch = (name: string, tag = '1') => service(name, `task:${tag}`, { type: 'Batch' });
  const hook = (name: string, stage: string, entries = {}, tag = '1') =>
    argo(batch(name, tag), { hook: stage, ...entries });

  // Public case 64
  test('a deletion hook runs only on deletion, and a protected object is not pruned', async () => {
    const secret = (name: string) => object('v1', 'Secret', name);
    await release(
      settings({}),
      argo(secret('argo'), { 'sync-options': 'Prune=false' }),
      argo(secret('pruned'), { 'sync-options': 'Delete=false' }),
      {
        ...secret('flux'),
        metadata: { name: 'flux', labels: { 'kustomize.toolkit.fluxcd.io/prune': 'disabled' } },
      },
    );
    const helmHook = annotated(batch('helm'), { 'helm.sh/hook': 'pre-delete' });
    await release(settings({}), hook('clean-up', 'PostDelete'), hook('skipped', 'Skip'), helmHook);
    expect(writes()).toEqual(['secret/pruned pruned']);
    expect(await namesOf(Secret)).toEqual(expect.arrayContaining(['argo', 'flux']));

    const wanted = await desiredOfRelease(accessOf(), await rig.read(), 2);
    for (const stage of ['PreDelete', 'PostDelete'] as const) {
      const running = runDeletionHooks(accessOf(), wanted, stage, 60_000);
      await rig.cluster.until(async () =>
        (await rig.client.list(Job)).items.some(({ status }) => !status.conditions?.length),
      );
      await finishRollouts(rig.client, rig.clock.now());
      await onClock(rig.clock, running);
    }
    expect(writes().slice(1)).toEqual(['job/helm created', 'job/clean-up created']);
    expect(await namesOf(Job)).toEqual(['helm']);
  });

  test('hooks and waves run in order, each after the one before is healthy, and in every release', async () => {
    const before = hook('', 'PreSync');
    const objects = (tag: string) => [
      hook('after', 'PostSync', { 'hook-delete-policy': 'HookSucceeded' }),
      argo(service('api', `shop:${tag}`), { 'sync-wave': '2' }),
      hook('migrate', 'Sync', { 'sync-wave': '1' }),
      hook('seed', 'PreSync', { 'sync-wave': '-1', 'hook-delete-policy': 'HookFailed' }),
      argo(service('db', 'db:1'), { 'sync-wave': '-3' }),
      { ...before, metadata: { ...before.metadata, name: undefined, generateName: 'before-' } },
      hook('alarm', 'SyncFail'),
    ];
    const steps = () => writes().map((text) => text.replace(/^job\/|-\w{5}\b/g, ''));
    expect(await release(...objects('1'))).toMatchObject({ phase: 'Succeeded' });
    expect(steps().join()).toBe(
      'seed created,before created,db created,migrate created,api created,after created,after pruned',
    );
    await release(...objects('2'));
    expect(steps().join()).toBe('before created,migrate created,api configured,after created,after pruned');
    rig.log.length = 0;
    await rollBack();
    expect(steps()).toEqual(['api configured']);
  });

  test('a wave that fails holds back the next, runs the SyncFail hooks, and restores the settings of hooks', async () => {
    const objects = (tag: string) => [
      argo(settings({ tag }), { hook: 'PreSync' }),
      hook('migrate', 'Sync', { 'hook-delete-policy': 'BeforeHookCreation,HookFailed' }, tag),
      argo(service('api', `shop:v-${tag}`), { 'sync-wave': '1' }),
      hook('alarm', 'SyncFail'),
    ];
    expect(await release(...objects('bad'))).toMatchObject({ phase: 'Failed' });
    expect(await namesOf(Job)).toEqual(['alarm']);
    await release(...objects('1'));
    expect(await release(...objects('bad'))).toMatchObject({ phase: 'RolledBack' });
    expect(writes()).toEqual([
      'configmap/settings configured',
      'job/migrate created',
      'job/alarm created',
      'configmap/settings configured',
      'job/migrate pruned',
    ]);
    expect((await rig.client.get(ConfigMap, key('settings'))).data).toEqual({ tag: '1' });
  });

  test('one that is not honoured rejects the commit with its file and line, and harmless ones pass', async () => {
    for (const [name, value] of [
      ['argocd.argoproj.io/sync-options', 'Replace=true'],
      ['argocd.argoproj.io/hook', 'Presync'],
      ['kustomize.toolkit.fluxcd.io/ssa', 'IfNotPresent'],
    ] as const)
      expect((await release(annotated(settings({}), { [name]: value })))?.message).toMatch(
        new RegExp(`^shop.json:11:\\d+: ${name}: ${value} is not supported`),
      );
    const harmless = {
      'sync-options': 'Validate=false, PruneLast=true',
      'compare-options': 'IgnoreExtraneous',
    };
    expect(await release(argo(settings({}), harmless))).toMatchObject({ phase: 'Succeeded' });
  });

  // Public case 64
  test('gantry apply runs no deletion hook', async () => {
    const stdin = JSON.stringify(list(service('api', 'shop:1'), hook('clean-up', 'PostDelete')));
    expect(await rig.gantry('apply -f - --project-name shop', { stdin })).toMatchObject({
      code: 0,
      err: expect.stringContaining('is not applied, because it is a hook for PostDelete'),
    });
    expect(await namesOf(Job)).toEqual(['api']);
  });
});
