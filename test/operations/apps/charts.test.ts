// @module-tag ci
/** Tests charts as Helm releases, with the real Helm and Git, and an in-process API server. */
import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  Application,
  BatchJob,
  ClusterRoleBinding,
  ConfigMap,
  Deployment,
  HorizontalPodAutoscaler,
  Job,
  PersistentVolumeClaim,
  Secret,
  StorageClass,
} from '../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { onClock } from '../../../cluster/testing/test-cluster.ts';
import { applicationController } from '../../../controllers/applications/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { attemptOf } from '../../../operations/apps/deployer/decide.ts';
import { writeFlags } from '../../../operations/apps/helm/upgrade-chart.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { claim, imageOf, list, object, service, settings } from './app-objects.ts';
import { batchJob, chartFile, type HelmRig, helmRig } from './helm-rig.ts';

let rig: HelmRig;
const key = (name: string) => ({ namespace: 'default', name });
const hook = (events: string, more: object = {}) => ({ 'helm.sh/hook': events, ...more });
const annotated = <T extends { metadata: object }>(one: T, annotations: object): T => ({
  ...one,
  metadata: { ...one.metadata, annotations },
});
/** Objects become JSON, in which a string can hold a template's action. */
const templates = (...objects: (object | string)[]) => ({
  ...chartFile,
  'chart/templates/all.yaml': objects
    .map((one) => (typeof one === 'string' ? one : JSON.stringify(one)))
    .join('\n---\n'),
});
/** The release does not wait for a paused Deployment. */
const pausedDeployment = (container: object = {}, spec: object = {}) =>
  object('apps/v1', 'Deployment', 'web', {
    spec: {
      replicas: 1,
      paused: true,
      selector: { matchLabels: { app: 'web' } },
      template: {
        metadata: { labels: { app: 'web' } },
        spec: { containers: [{ name: 'main', image: 'shop:1', ...container }] },
      },
      ...spec,
    },
  });
const secret = (name: string, stringData: object) => object('v1', 'Secret', name, { stringData });
const dataOf = async (name: string) => (await rig.client.get(Secret, key(name))).data;
const level = async () => (await rig.client.get(ConfigMap, key('settings'))).data?.['level'];
const names = async (resource: typeof Job | typeof ConfigMap | typeof BatchJob) =>
  (await rig.client.list(resource as typeof Job, { namespace: 'default' })).items.map(
    ({ metadata }) => metadata.name,
  );
const history = async () =>
  (JSON.parse(await rig.helm('history', 'shop', '-o=json')) as { status: string }[]).map(
    ({ status }) => status,
  );

/** Pushes the files, and returns the last release once the deployer is idle. */
async function deploy(files: Parameters<HelmRig['git']['push']>[0]) {
  await rig.git.push(files);
  if (!(await rig.read().catch(() => undefined))) await rig.create('--path chart');
  return (await rig.run()).releases!.at(-1)!;
}

async function succeed(files: Parameters<typeof deploy>[0]) {
  const release = await deploy(files);
  expect([release.phase, release.message]).toEqual(['Succeeded', undefined]);
  return release;
}

const grantEverything = () =>
  rig.client.create(ClusterRoleBinding, {
    metadata: { name: 'deployer' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', ...key('deployer') }],
  });

async function deleteApplication() {
  const deleting = rig.start('app delete shop');
  await eventually(
    'the deletion is requested',
    async () => (await rig.read()).metadata.annotations !== undefined,
  );
  await rig.step();
  return onClock(rig.clock, deleting);
}

describe('a chart', needs(program('helm')), () => {
  beforeEach(async () => {
    rig = await helmRig();
  });
  afterEach(() => rig.stop());

  // Public case 73, and the order of hooks
  test('is a Helm release, with revisions, values, notes and hooks in the order of weights and names', async () => {
    const chart = (tag: string) => ({
      ...templates(
        batchJob('step-2', tag, hook('pre-install,pre-upgrade')),
        batchJob('step-1', tag, hook('pre-install,pre-upgrade')),
        batchJob('step-3', tag, hook('pre-install', { 'helm.sh/hook-weight': '-1' })),
        batchJob('check', tag, hook('test')),
        batchJob('migrate-{{ .Release.Revision }}', tag),
        settings({ level: '{{ .Values.level }}', script: 'a\n\n', text: '{{ `{{` }} kept }}' }),
      ),
      'chart/values.yaml': { level: tag },
      'chart/templates/NOTES.txt': 'Revision {{ .Release.Revision }}',
    });
    await succeed(chart('1'));
    expect(rig.runs.splice(0)).toEqual(['step-3', 'step-1', 'step-2', 'migrate-1']);
    expect(await succeed(chart('2'))).toMatchObject({ number: 2, helmRevision: 2 });
    expect(rig.runs.splice(0)).toEqual(['step-1', 'step-2', 'migrate-2']);
    expect(await names(BatchJob)).toEqual(['migrate-2', 'step-1', 'step-2', 'step-3']);
    expect((await rig.client.get(ConfigMap, key('settings'))).data).toEqual({
      level: '2',
      script: 'a\n\n',
      text: '{{ kept }}',
    });
    expect(JSON.parse(await rig.helm('list', '-o=json'))).toMatchObject([
      { name: 'shop', revision: '2', status: 'deployed', chart: 'shop-1.0.0' },
    ]);
    expect(await rig.helm('get', 'notes', 'shop')).toContain('Revision 2');
    await rig.helm('test', 'shop');
    expect(rig.runs).toEqual(['check']);
    expect((await rig.run()).drift).toBeUndefined();
  });

  // Public case 62
  test('that plain Helm installed is upgraded, without the hooks of an installation', async () => {
    const kept = [
      annotated(secret('key', { key: '{{ randAlphaNum 12 }}' }), hook('pre-install')),
      batchJob('init', '1', hook('post-install')),
      service('api', 'shop:1'),
    ];
    await rig.git.commit(templates(...kept, settings({ level: 'old' }), claim('data')));
    await rig.helm('install', 'shop', './chart');
    const before = await dataOf('key');
    expect(await succeed(templates(...kept))).toMatchObject({ helmRevision: 2 });
    expect([await dataOf('key'), rig.runs, await names(ConfigMap)]).toEqual([before, ['init'], []]);
    expect((await rig.read()).status.objects).toContainEqual(
      expect.objectContaining({ name: 'data', kept: 'deleting it could delete data' }),
    );
    await rig.client.get(PersistentVolumeClaim, key('data'));
  });

  // Public case 63
  test.each([
    ['post-install,post-upgrade', ['superseded', 'deployed']],
    ['post-install', ['superseded', 'deployed']],
    ['pre-install', ['deployed']],
  ])('whose first release fails in a %s hook is repaired by the next commit', async (events, revisions) => {
    const chart = (tag: string) =>
      templates(
        settings({ level: tag }),
        claim('data'),
        batchJob('check', tag, hook(events, { 'helm.sh/hook-delete-policy': 'hook-succeeded' })),
      );
    expect(await deploy(chart('bad'))).toMatchObject({
      phase: 'Failed',
      message: expect.stringMatching(/job.batch\/check: failed/),
    });
    await succeed(chart('2'));
    expect([rig.runs, await level(), await history()]).toEqual([['check', 'check'], '2', revisions]);
  });

  // Public case 66
  test('keeps its random values until its own files change, and warns of them', async () => {
    const chart = (tag: string) =>
      templates(secret('db', { random: '{{ randAlphaNum 12 }}' }), service('api', `shop:${tag}`));
    const { warnings } = await succeed(chart('1'));
    expect(warnings).toEqual([
      expect.stringMatching(/^secret\/db: data.random is different in each rendering/),
    ]);
    const before = await dataOf('db');
    expect(await succeed({ 'README.md': 'typo', 'chart/README.md': 'typo' })).toMatchObject({
      number: 1,
      warnings,
    });
    expect(await deploy(chart('bad'))).toMatchObject({ phase: 'RolledBack' });
    await succeed(chart('1'));
    expect([await dataOf('db'), await history()]).toEqual([before, ['superseded', 'superseded', 'deployed']]);
  });

  test('reads the cluster again at a sync, and is released only if that changes it', async () => {
    const source = await rig.client.create(ConfigMap, { metadata: key('source'), data: { level: '1' } });
    const found = '{{ (lookup `v1` `ConfigMap` .Release.Namespace `source`).data.level }}';
    const data = { level: found, random: '{{ randAlpha 9 }}', revision: 'r{{ .Release.Revision }}' };
    await succeed(templates(settings(data), batchJob('migrate-{{ .Release.Revision }}', '1')));
    const sync = async () => {
      await rig.gantry('app sync shop --no-wait');
      return [(await rig.run()).release, await level()];
    };
    expect(await sync()).toEqual([1, '1']);
    await rig.client.update(ConfigMap, { ...source, data: { level: 'high' } });
    expect(await sync()).toEqual([2, 'high']);
  });

  // Public cases 67 and 70
  test('is rolled back by Helm, with the settings that are hooks, but without its claims and migrations', async () => {
    const chart = (tag: string, size: string, ...more: object[]) =>
      templates(
        annotated(settings({ level: tag }), hook('pre-install,pre-upgrade')),
        batchJob('before-rollback', '1', hook('pre-rollback')),
        batchJob('migrate-{{ .Release.Revision }}', '1'),
        service('api', `shop:${tag}`),
        secret('tokens', tag === '1' ? { current: 'a' } : { current: 'a', added: 'b' }),
        { ...claim('data'), metadata: { name: 'data', labels: { size } } },
        ...more,
      );
    await succeed(chart('1', 'small'));
    const failed = await deploy(chart('bad', 'large', service('new', 'shop:1'), claim('more')));
    expect(failed).toMatchObject({
      phase: 'RolledBack',
      message: expect.stringContaining('job/api: is stuck'),
    });
    expect([await level(), await names(Job), await dataOf('tokens')]).toEqual([
      '1',
      ['api'],
      { current: btoa('a') },
    ]);
    await rig.client.get(PersistentVolumeClaim, key('more'));
    await succeed(chart('2', 'large'));
    await rig.gantry('app rollback shop --no-wait');
    expect((await rig.run()).releases?.at(-1)).toMatchObject({
      phase: 'Succeeded',
      restores: 1,
      helmRevision: 5,
    });
    expect([await level(), await imageOf(rig.client, 'api')]).toEqual(['1', 'shop:1']);
    expect((await rig.client.get(PersistentVolumeClaim, key('data'))).metadata.labels).toMatchObject({
      size: 'large',
    });
    expect(rig.runs).toEqual(['migrate-1', 'migrate-2', 'before-rollback', 'migrate-4', 'before-rollback']);
    expect(await rig.helm('history', 'shop')).toMatch(/^5 .*deployed .*Rollback to 3/m);
    expect(await rig.helm('get', 'manifest', 'shop', '--revision=2')).toContain('name: more');
  });

  // Public case 71
  test('runs its post-install hook before its workloads are ready', async () => {
    await rig.git.push(
      templates(service('api', 'shop:slow'), batchJob('migrate', '1', hook('post-install'))),
    );
    await rig.create('--path chart');
    expect((await rig.run()).releases).toMatchObject([
      { phase: 'Failed', message: expect.stringContaining('job/api') },
    ]);
    expect(rig.runs).toEqual(['migrate']);
  });

  test('fails if a job is gone and nothing shows its result', async () => {
    const job = batchJob('migrate', 'slow');
    Object.assign(job.spec, { ttlSecondsAfterFinished: 0 });
    rig.front.intercept = (method, path) => {
      // Helm's last request marks its record as deployed.
      if (method === 'PUT' && path.includes('/secrets/'))
        void rig.client.delete(BatchJob, key('migrate'), { propagationPolicy: 'Background' }).catch(() => {});
      return false;
    };
    expect(await deploy(templates(job))).toMatchObject({
      phase: 'Failed',
      message: expect.stringContaining('migrate was deleted before its result could be read'),
    });
  });

  test('lets Helm wait for its workloads only if a hook of the same operation follows them', async () => {
    const application = { spec: { waitBeforePostHooks: true } } as Application;
    const waits = async (events: string) => {
      const objects = [batchJob('hook', '1', hook(events))] as AnyObject[];
      const { flags } = await writeFlags(rig as never, { application, operation: 'upgrade', objects });
      return flags.includes('--wait');
    };
    expect([await waits('post-install, post-upgrade'), await waits('post-delete,post-install')]).toEqual([
      true,
      false,
    ]);
  });

  // Public case 84
  test('creates the missing definitions of its enabled charts first, and leaves existing ones', async () => {
    const definition = (kind: string, description: string) =>
      object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', `${kind.toLowerCase()}s.example.com`, {
        spec: {
          group: 'example.com',
          scope: 'Namespaced',
          names: { kind, plural: `${kind.toLowerCase()}s` },
          versions: [
            {
              name: 'v1',
              served: true,
              storage: true,
              schema: { openAPIV3Schema: { type: 'object', description } },
            },
          ],
        },
      });
    await grantEverything();
    await succeed({
      ...templates(object('example.com/v1', 'Lamp', 'desk')),
      'chart/Chart.yaml': {
        ...chartFile['chart/Chart.yaml'],
        dependencies: [{ name: 'off', version: '1.0.0', condition: 'extra' }],
      },
      'chart/values.yaml': { extra: false },
      'chart/crds/lamp.yaml': definition('Lamp', 'first'),
      'chart/charts/off/Chart.yaml': { apiVersion: 'v2', name: 'off', version: '1.0.0' },
      'chart/charts/off/crds/fan.yaml': definition('Fan', 'first'),
    });
    await succeed({ 'chart/crds/lamp.yaml': definition('Lamp', 'second') });
    expect((await rig.gantry('get lamps -o name')).out).toContain('desk');
    const { items } = JSON.parse((await rig.gantry('get crds -o json')).out);
    expect(items).toMatchObject([
      { spec: { versions: [{ schema: { openAPIV3Schema: { description: 'first' } } }] } },
    ]);
  });

  test('that an earlier deployer released moves to Helm without a hook or a change of its objects', async () => {
    const api = (env: object[]) =>
      service('api', '', { template: { spec: { containers: [{ name: 'main', image: 'shop:1', env }] } } });
    const env = [{ name: 'OLD', value: '1' }];
    const init = batchJob('init', '1', hook('post-install'));
    const commit = await rig.git.push(
      templates(api(env), secret('db', { random: '{{ randAlpha 9 }}' }), init),
    );
    const stdin = JSON.stringify([api(env), secret('db', { random: 'first' })]);
    await rig.gantry('apply -f - --project-name shop', { stdin });
    await rig.create('--path chart');
    const old = await rig.read();
    const releases = [{ ...old.status.releases![0]!, commit }];
    await rig.client.updateStatus(Application, {
      ...old,
      status: { ...old.status, releases, attempted: attemptOf(old, commit) },
    });
    await rig.run();
    const before = await rig.client.get(Job, key('api'));

    expect(await deploy({ 'README.md': 'text' })).toMatchObject({ number: 1, helmRevision: 1 });
    expect([await rig.client.get(Job, key('api')), await dataOf('db')]).toEqual([
      before,
      { random: btoa('first') },
    ]);
    expect([await history(), (await rig.read()).spec.waitBeforePostHooks]).toEqual([['deployed'], true]);
    await succeed(templates(api(env), settings({ level: '2' }), init));
    expect((await rig.client.get(Job, key('api'))).metadata.generation).toBe(before.metadata.generation);
    await succeed(templates(service('api', 'shop:1'), init));
    expect((await rig.client.get(Job, key('api'))).spec.template.spec.containers[0]?.env ?? []).toEqual([]);
    await rig.gantry('app rollback shop 1 --no-wait');
    expect(await rig.run()).toMatchObject({ release: 4 });
    expect([await dataOf('db'), rig.runs]).toEqual([{ random: btoa('first') }, []]);
  });

  test('that takes over from manifests leaves alone what the API server has added to them', async () => {
    const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' };
    await rig.client.create(StorageClass, {
      metadata: { name: 'fast', annotations },
      provisioner: 'example.com/disk',
    });
    const objects = (keys: object) => [claim('data'), batchJob('init', '1'), secret('db', keys)];
    await rig.gantry('apply -f - --project-name shop', {
      stdin: JSON.stringify(objects({ old: '1', kept: '1' })),
    });
    const before = await rig.client.get(PersistentVolumeClaim, key('data'));
    expect(before.spec.storageClassName).toBeDefined();
    await rig.create('--path chart');
    await succeed(templates(...objects({ kept: '2' })));
    const { spec, metadata } = await rig.client.get(PersistentVolumeClaim, key('data'));
    expect([spec, metadata.finalizers]).toEqual([before.spec, before.metadata.finalizers]);
    expect(metadata.managedFields).toMatchObject([{ manager: 'helm', operation: 'Apply' }]);
    expect([await dataOf('db'), rig.runs]).toEqual([{ kept: btoa('2') }, ['init']]);
  });

  test('continues after Helm was killed, and repeats no hook', async () => {
    const chart = (tag: string) =>
      templates(
        batchJob(
          'first',
          '1',
          hook('pre-install,pre-upgrade', { 'helm.sh/hook-delete-policy': 'hook-succeeded' }),
        ),
        batchJob('second', tag, hook('pre-install,pre-upgrade', { 'helm.sh/hook-weight': '1' })),
        batchJob('third', '1', hook('post-install')),
        settings({ level: '1' }),
      );
    await rig.git.push(chart('slow'));
    await rig.create('--path chart');
    await rig.deployer.checkSource(rig.signal);
    await rig.step();
    const killed = new AbortController();
    const running = rig.deployer.advance(killed.signal);
    await eventually('the second hook runs', () => rig.runs.includes('second'));
    rig.killHelm();
    killed.abort();
    await running.catch(() => {});
    expect(await history()).toEqual(['pending-install']);
    await rig.release('second');
    expect(await (await rig.newDeployer()).run()).toMatchObject({ release: 1 });
    expect([rig.runs, await level(), await history()]).toEqual([
      ['first', 'second', 'third'],
      '1',
      ['deployed'],
    ]);
    expect(await names(BatchJob)).toEqual(['second', 'third']);
  });

  test('never loses a claim that is a hook, and keeps autoscaled replicas', async () => {
    const web = pausedDeployment();
    const chart = (tag: string) =>
      templates(annotated(claim('data'), hook('pre-install,pre-upgrade')), web, settings({ level: tag }));
    await succeed(chart('1'));
    const { uid } = (await rig.client.get(PersistentVolumeClaim, key('data'))).metadata;
    const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
    await rig.client.create(HorizontalPodAutoscaler, {
      metadata: key('web'),
      spec: { maxReplicas: 3, scaleTargetRef },
    });
    await rig.gantry('scale deployment/web --replicas 3');
    await succeed(chart('2'));
    await rig.gantry('app rollback shop --no-wait');
    expect(await rig.run()).toMatchObject({ release: 3 });
    expect((await rig.run()).drift).toBeUndefined();
    expect((await rig.client.get(Deployment, key('web'))).spec.replicas).toBe(3);
    expect((await rig.client.get(PersistentVolumeClaim, key('data'))).metadata).toMatchObject({ uid });
  });

  test('may repeat a label or a variable, as Helm 3 allows', async () => {
    const env = ['1', '2'].map((value) => ({ name: 'A', value }));
    const job = batchJob('run', '1');
    Object.assign(job.spec.template.spec.containers[0]!, { env });
    const twice = 'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: settings\n  labels: {app: a, app: b}';
    const { warnings } = await succeed(templates(job, twice));
    expect(warnings).toContainEqual(expect.stringContaining('shop/templates/all.yaml: duplicate key "app"'));
    expect(rig.runs).toEqual(['run']);
  });

  test('gets the last value of a repeated variable, in an upgrade and in a rollback', async () => {
    const withValues = (...values: string[]) =>
      templates(pausedDeployment({ env: values.map((value) => ({ name: 'A', value })) }));
    const values = async () =>
      (await rig.client.get(Deployment, key('web'))).spec.template.spec.containers[0]?.env?.map(
        ({ value }) => value,
      );
    for (const next of [['1'], ['1', '2'], ['1', '3'], ['4']]) {
      await succeed(withValues(...next));
      expect(await values()).toEqual(next);
    }
    await rig.gantry('app rollback shop 2 --no-wait');
    expect([(await rig.run()).release, await values()]).toEqual([5, ['1', '2']]);
    expect((await rig.run()).drift).toBeUndefined();
  });

  test('can change the default strategy to Recreate, in an upgrade and in a rollback', async () => {
    const strategy = async () => (await rig.client.get(Deployment, key('web'))).spec.strategy;
    const recreate = templates(pausedDeployment({}, { strategy: { type: 'Recreate' } }));
    await succeed(recreate);
    await succeed(templates(pausedDeployment()));
    await rig.gantry('app rollback shop --no-wait');
    expect([(await rig.run()).release, await strategy()]).toEqual([3, { type: 'Recreate' }]);
    expect((await rig.run()).drift).toBeUndefined();
    await succeed(templates(pausedDeployment({ args: ['2'] })));
    expect((await strategy()).type).toBe('RollingUpdate');
    await succeed(recreate);
    expect(await strategy()).toEqual({ type: 'Recreate' });
  });

  test('warns of the dependencies of a subchart that Helm leaves out', async () => {
    const chart = (name: string, dependency: string) => ({
      apiVersion: 'v2',
      name,
      version: '1.0.0',
      dependencies: [{ name: dependency, version: '1.0.0', repository: `file://../${dependency}` }],
    });
    const { warnings } = await succeed({
      ...templates(settings({ level: '1' })),
      'chart/Chart.yaml': chart('shop', 'web'),
      'web/Chart.yaml': chart('web', 'common'),
    });
    expect(warnings).toEqual([
      expect.stringContaining('web/Chart.yaml depends on common, which Helm leaves out'),
    ]);
    expect((await deploy(templates('{{ fail "no level" }}'))).message).toMatch(
      /^helm upgrade: execution error/,
    );
  });

  test('goes back to plain Helm if the application is deleted with --cascade=orphan', async () => {
    await succeed(templates(settings({ level: '{{ .Values.level }}' })));
    await rig.gantry('delete application shop --cascade=orphan --wait=false');
    const { client, clock } = rig;
    const { random } = rig.cluster;
    const runtime = new ControllerRuntime({ client, clock, random, logger: silentLogger, component: 'test' });
    const started = runtime.add(applicationController).start();
    await rig.cluster.until(async () => (await rig.read()).metadata.finalizers?.join() === 'orphan');
    await started;
    await runtime.stop({ graceMs: 0 });
    await rig.helm('upgrade', 'shop', 'chart', '--set=level=2');
    expect([await history(), await level()]).toEqual([['superseded', 'deployed'], '2']);
  });

  test('warns if a rollback leaves the hook of an abandoned release running', async () => {
    await succeed(templates(settings({ level: '1' })));
    await rig.git.push(templates(settings({ level: '2' }), batchJob('migrate', 'slow', hook('pre-upgrade'))));
    await rig.deployer.checkSource(rig.signal);
    await rig.step();
    const interrupted = new AbortController();
    const running = rig.deployer.advance(interrupted.signal);
    await eventually('the hook runs', () => rig.runs.includes('migrate'));
    interrupted.abort();
    await running.catch(() => {});
    await rig.gantry('app rollback shop 1 --no-wait');
    expect((await rig.run()).releases?.at(-1)).toMatchObject({
      phase: 'Succeeded',
      warnings: [expect.stringContaining('migrate still runs')],
    });
  });

  test("honours Argo CD's hooks, and waits for hooks of Gantry's own kinds", async () => {
    const argo = (name: string, stage: string) => batchJob(name, '1', { 'argocd.argoproj.io/hook': stage });
    await succeed(
      templates(
        argo('after', 'PostSync'),
        argo('before', 'PreSync'),
        argo('gone', 'PostDelete'),
        settings({ level: '1' }),
      ),
    );
    expect(rig.runs).toEqual(['before', 'after']);
    const own = annotated(service('migrate', 'shop:bad', { type: 'Batch' }), hook('pre-upgrade'));
    expect(await deploy(templates(own, settings({ level: '2' })))).toMatchObject({ phase: 'RolledBack' });
    expect(await level()).toBe('1');
  });

  test("runs a job with gantry.dev/rerun again, and cannot write outside the deployer's namespace", async () => {
    const migrate = (tag: string) =>
      annotated(service('migrate', `shop:${tag}`, { type: 'Batch' }), { 'gantry.dev/rerun': 'on-change' });
    await succeed(templates(migrate('1')));
    await succeed(templates(migrate('2')));
    expect(await imageOf(rig.client, 'migrate')).toBe('shop:2');
    const foreign = { ...settings({}), metadata: { name: 'a', namespace: 'kube-system' } };
    expect(await deploy(templates(foreign))).toMatchObject({
      phase: 'Rejected',
      message: expect.stringContaining('kube-system'),
    });
    expect(await history()).toEqual(['superseded', 'deployed']);
  });

  test('is uninstalled with its hooks for deletion, but keeps its claim', async () => {
    const chart = (tag: string) =>
      templates(
        settings({ level: '1' }),
        claim('data'),
        batchJob('before', tag, hook('pre-delete')),
        batchJob('after', '1', hook('post-delete')),
      );
    await succeed(chart('bad'));
    expect(await deleteApplication()).toMatchObject({
      code: 1,
      err: expect.stringMatching(/job.batch\/before: failed.*kubectl delete application/s),
    });
    expect(await level()).toBe('1');
    await succeed(chart('1'));
    await rig.gantry('annotate application/shop gantry.dev/request=delete/1 --overwrite');
    await rig.step();
    expect((await rig.read()).metadata.deletionTimestamp).toBeDefined();
    expect([rig.runs, await names(ConfigMap), await rig.helm('list', '-q')]).toEqual([
      ['before', 'before', 'after'],
      [],
      '',
    ]);
    await rig.client.get(PersistentVolumeClaim, key('data'));
  });

  test('or any other source with too many objects is refused before they are looked at', async () => {
    const items = Array.from({ length: 5001 }, (_item, index) => object('v1', 'NoSuchKind', `c${index}`));
    expect(await deploy({ 'chart/all.json': list(...items) })).toMatchObject({
      phase: 'Rejected',
      message: expect.stringContaining('limited to 5000 objects'),
    });
  });

  test("a chart fits into Helm's record if its manifest does", async () => {
    const noise = randomBytes(450_000).toString('base64');
    const parts = [0, 1, 2, 3, 4, 5].map((index) =>
      object('v1', 'ConfigMap', `part-${index}`, {
        data: { noise: noise.slice(index * 100_000, (index + 1) * 100_000) },
      }),
    );
    await succeed(templates(...parts));
  });
});
