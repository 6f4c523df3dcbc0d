// @module-tag ci
/** Tests the deployer, as the service account that `gantry app create` makes, against a real Git server. */
import { execa } from 'execa';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  Application,
  ClusterRoleBinding,
  ConfigMap,
  Job,
  PersistentVolumeClaim,
  RoleBinding,
  Secret,
  ValidatingWebhookConfiguration,
} from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { SimulatedCrash } from '../../../client/testing/faulty-client.ts';
import { deployerJob } from '../../../controllers/applications/deployer-job.ts';
import { evaluateApplicationAlerts } from '../../../controllers/monitoring/alerts/application-alerts.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { claim, finishRollouts, imageOf, list, object, service, settings } from './app-objects.ts';
import { accountOf, type DeployerRig, deployerRig } from './deployer-rig.ts';

let rig: DeployerRig;
beforeEach(async () => {
  rig = await deployerRig();
});
afterEach(() => rig.stop());

const namespace = 'default';
const key = (name: string) => ({ namespace, name });
const jobs = async () =>
  (await rig.client.list(Job, { namespace })).items.map(({ metadata }) => metadata.name);
const phases = async () => (await rig.read()).status.releases?.map(({ phase }) => phase);
const condition = async (type: string) => conditionOf((await rig.read()).status.conditions, type);
const level = async () => (await rig.client.get(ConfigMap, key('settings'))).data?.['level'];
const shop = (tag: string, ...others: object[]) => ({
  'shop.json': list(
    service('api', `shop:${tag}`),
    service('worker', 'shop:1'),
    settings({ level: tag }),
    ...others,
  ),
});

async function deployFirst(flags = '', ...others: object[]): Promise<string> {
  const commit = await rig.git.push(shop('1', ...others), 'Add the shop');
  await rig.create(flags);
  await rig.run();
  return commit;
}

test('a commit is released and recorded, and the next one prunes everything but data', async () => {
  const commit = await deployFirst('', service('old', 'shop:1'), claim('data'));
  expect((await rig.read()).status).toMatchObject({
    release: 1,
    releases: [{ number: 1, phase: 'Succeeded', commit, subject: 'Add the shop', author: 'developer' }],
  });
  await rig.client.create(Job, { ...service('foreign', 'x:1'), metadata: key('foreign') });
  await rig.git.push(shop('2'));
  const status = await rig.run();
  expect(await jobs()).toEqual(['api', 'foreign', 'worker']);
  await rig.client.get(PersistentVolumeClaim, key('data'));
  expect(status.objects?.filter(({ kept }) => kept)).toMatchObject([
    { name: 'data', kept: 'deleting it could delete data' },
  ]);
  expect((await rig.gantry('app history shop')).out).toMatch(/^2\* +\w{7} +Succeeded/m);

  const readme = await rig.git.push({ 'README.md': 'text' });
  expect((await rig.run()).releases?.map((release) => release.commit)).toEqual([commit, readme]);
});

test('a broken commit, an empty one and a missing server leave the release alone, and say why', async () => {
  await deployFirst();
  const failures: [Record<string, string | object | undefined>, RegExp][] = [
    [{ 'shop.json': undefined, 'broken.yaml': 'kind: [' }, /was rejected: broken\.yaml:1/],
    [{ 'broken.yaml': undefined }, /\. yields no objects/],
    [shop('2', service('late', 'shop:2', { replicas: -1 })), /job\/late: spec\.replicas/],
    [
      shop('2', object('rbac.authorization.k8s.io/v1', 'ClusterRole', 'all')),
      /deployer" cannot get resource "clusterroles"/,
    ],
    [
      shop('2', { ...settings({}), metadata: { name: 'a', namespace: 'kube-system' } }),
      /in the namespace "kube-system"/,
    ],
  ];
  for (const [files, message] of failures) {
    await rig.git.push(files);
    await rig.run();
    expect(await condition('Released')).toMatchObject({
      status: 'False',
      message: expect.stringMatching(message),
    });
  }
  rig.server.isDown = true;
  await rig.run();
  expect((await condition('SourceAvailable'))?.message).toMatch(
    /the running release stays: git ls-remote: .*503/,
  );
  expect([await jobs(), await imageOf(rig.client, 'api'), await level()]).toEqual([
    ['api', 'worker'],
    'shop:1',
    '1',
  ]);
  expect((await rig.gantry('why application/shop')).out).toContain('cannot read the repository');
});

test('a release that fails is rolled back as a whole, and is not tried again until a sync', async () => {
  await deployFirst();
  const bad = list(
    service('api', 'shop:bad'),
    service('worker', 'shop:2'),
    service('new', 'shop:2'),
    settings({ level: '2' }),
  );
  await rig.git.push({ 'shop.json': bad });
  await rig.run();
  await rig.clock.advance(3_600_000);
  expect((await rig.run()).release).toBe(1);
  expect(await phases()).toEqual(['Succeeded', 'RolledBack']);
  expect([
    await jobs(),
    await imageOf(rig.client, 'api'),
    await imageOf(rig.client, 'worker'),
    await level(),
  ]).toEqual([['api', 'worker'], 'shop:1', 'shop:1', '1']);
  const sync = rig.start('app sync shop');
  await rig.cluster.until(async () => (await rig.read()).metadata.annotations);
  await rig.run();
  expect(await sync).toMatchObject({
    code: 1,
    err: expect.stringMatching(/release 3 .* was rolled back: job\/api: is stuck/),
  });
});

test('a release that takes too long is rolled back, unless a newer commit takes its place', async () => {
  await deployFirst();
  await rig.git.push(shop('slow'));
  await rig.deployer.checkSource(rig.signal);
  await rig.step();
  const waiting = rig.deployer.advance(rig.signal);
  await rig.git.push(shop('3'));
  await rig.deployer.checkSource(rig.signal);
  await waiting;
  await rig.run();
  await rig.gantry(['patch', 'application/shop', '--type=merge', '-p', '{"spec":{"timeout":"5s"}}']);
  await rig.git.push(shop('slow'));
  await rig.run();
  expect(await phases()).toEqual(['Succeeded', 'Superseded', 'Succeeded', 'RolledBack']);
  expect(await imageOf(rig.client, 'api')).toBe('shop:3');
});

test('a rollback needs no Git server, repeats no migration, and holds until the next commit', async () => {
  const migrate = (tag: string) => ({
    ...service('migrate', `shop:${tag}`, { type: 'Batch' }),
    metadata: { name: 'migrate', annotations: { 'gantry.dev/rerun': 'on-change' } },
  });
  await deployFirst('', migrate('1'));
  await rig.git.push(shop('2', migrate('2'), service('new', 'shop:2')));
  await rig.run();
  rig.server.isDown = true;
  expect((await rig.gantry('app rollback shop 7')).err).toContain(
    'release 7 is not in the history; a rollback can return to: 1, 2',
  );
  await rig.gantry('app rollback shop --no-wait');
  await rig.run();
  rig.server.isDown = false;
  expect((await rig.run()).releases?.at(-1)).toMatchObject({ number: 3, restores: 1, phase: 'Succeeded' });
  expect([await jobs(), await imageOf(rig.client, 'api'), await imageOf(rig.client, 'migrate')]).toEqual([
    ['api', 'migrate', 'worker'],
    'shop:1',
    'shop:2',
  ]);
  await rig.git.push(shop('4'));
  await rig.run();
  expect(await imageOf(rig.client, 'api')).toBe('shop:4');
});

test('drift is reported without values, and reverted on request', async () => {
  await deployFirst('', object('v1', 'Secret', 'token', { stringData: { token: 'first' } }));
  await rig.gantry('label job/api team=a');
  expect((await rig.run()).drift).toBeUndefined();
  await rig.gantry('set image job/api main=shop:9');
  await rig.client.patch(Secret, key('token'), { type: 'merge', body: { stringData: { token: 'second' } } });
  await rig.client.delete(ConfigMap, key('settings'));
  expect((await rig.run()).drift).toEqual([
    'configmap/settings was deleted',
    'secret/token differs in data.token',
    'job/api differs in spec.template.spec.containers[0].image',
  ]);
  expect((await rig.gantry('app list')).out).toContain('shop has drifted: configmap/settings was deleted');
  await rig.client.patch(Application, key('shop'), { type: 'merge', body: { spec: { drift: 'Revert' } } });
  expect((await rig.run()).drift).toBeUndefined();
  expect([await imageOf(rig.client, 'api'), await level(), await phases()]).toEqual([
    'shop:1',
    '1',
    ['Succeeded'],
  ]);
});

test('a CA bundle that another writer injects into a webhook is no drift, and survives a release', async () => {
  const clientConfig = { url: 'https://hook.example' };
  const webhook = (timeoutSeconds: number) =>
    object('admissionregistration.k8s.io/v1', 'ValidatingWebhookConfiguration', 'check', {
      webhooks: [
        {
          name: 'check.example.com',
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          clientConfig,
          timeoutSeconds,
        },
      ],
    });
  await rig.client.create(ClusterRoleBinding, {
    metadata: { name: 'deployer' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', ...key('deployer') }],
  });
  await deployFirst('--revert-drift', webhook(5));
  const caBundle = btoa('certificate');
  const body = [{ op: 'add', path: '/webhooks/0/clientConfig/caBundle', value: caBundle }];
  await rig.client.patch(ValidatingWebhookConfiguration, { name: 'check' }, { type: 'json', body });
  expect((await rig.run()).drift).toBeUndefined();
  await rig.git.push(shop('1', webhook(6)));
  await rig.run();
  const { webhooks } = await rig.client.get(ValidatingWebhookConfiguration, { name: 'check' });
  expect(webhooks).toMatchObject([{ clientConfig: { caBundle }, timeoutSeconds: 6 }]);
});

test('failures never displace the running release, and expired releases lose their Secrets', async () => {
  await deployFirst();
  for (let count = 0; count < 12; count++) {
    await rig.git.push(shop('bad'));
    await rig.run();
  }
  const numbers = (await rig.read()).status.releases?.map(({ number }) => number);
  expect(numbers).toEqual([1, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13]);
  expect(
    (await rig.client.list(Secret, { namespace, fieldSelector: 'type=gantry.dev/release' })).items,
  ).toHaveLength(11);
});

test.each([
  ['2', ['Succeeded', 'Succeeded'], ['api', 'new', 'worker'], 'shop:2'],
  ['bad', ['Succeeded', 'RolledBack'], ['api', 'old', 'worker'], 'shop:1'],
])(
  'a deployer that is killed after each of its writes still finishes the release of shop:%s',
  async (tag, ...expected) => {
    await deployFirst('', service('old', 'shop:1'));
    await rig.git.push(shop(tag, service('new', 'shop:2')));
    let crashes = 0;
    for (let isDone = false; !isDone;) {
      let isDead = false;
      const dying = interceptClient(rig.cluster.clientAs(accountOf(namespace)), {
        async call({ verb }, proceed) {
          if (isDead) throw new SimulatedCrash();
          const state = async () => {
            const { releases, objects } = (await rig.read()).status;
            const { items } = await rig.client.list(Job, { namespace });
            return JSON.stringify([releases, objects, items.map(({ spec }) => spec), await level()]);
          };
          if (verb === 'get' || verb === 'list') return proceed();
          const before = await state();
          const result = await proceed();
          isDead = before !== (await state());
          if (isDead) throw new SimulatedCrash();
          return result;
        },
      });
      await (await rig.newDeployer(namespace, dying)).run().catch(() => {});
      isDone = !isDead;
      crashes += Number(isDead);
    }
    expect(crashes).toBeGreaterThan(5);
    expect([await phases(), await jobs(), await imageOf(rig.client, 'api')]).toEqual(expected);
    expect((await rig.read()).status.progress).toBeUndefined();
  },
);

test('the deployer follows a tag of a private repository, and names a wrong ref', async () => {
  const commit = await rig.git.push(shop('1'));
  await rig.git.git('tag', '--annotate', '--message=release', 'stable');
  await rig.git.git('push', 'origin', 'stable');
  await rig.git.push(shop('2'));
  rig.server.login = 'reader:p$ss "word';
  await rig.create('--ref stable');
  await rig.run();
  expect((await condition('SourceAvailable'))?.message).toContain('could not read Username');
  await rig.client.create(Secret, {
    metadata: key('git'),
    stringData: { username: 'reader', password: 'p$ss "word\n' },
  });
  const setSource = (source: object) =>
    rig.client.patch(Application, key('shop'), { type: 'merge', body: { spec: { source } } });
  await setSource({ secretName: 'git' });
  expect((await rig.run()).releases).toMatchObject([{ commit, phase: 'Succeeded' }]);
  await setSource({ ref: 'mian' });
  await rig.run();
  expect((await condition('SourceAvailable'))?.message).toContain(
    'has no branch or tag "mian" (did you mean "main"?)',
  );
});

test.each([
  ['v1', 'v1', 'has both a branch and a tag "v1"; delete one, or set spec.source.ref to refs/heads/v1 or'],
  ['refs/tags/v1', 'v1', undefined],
  ['refs/tags/v1', 'refs/tags/v1', undefined],
  ['v1', 'v1\u2028x', undefined],
])('an application that follows the tag %s never releases the branch %j', async (ref, branch, problem) => {
  const commit = await rig.git.push(shop('1'));
  await rig.git.git('push', 'origin', 'HEAD:refs/tags/v1');
  await rig.create(`--ref ${ref}`);
  await rig.run();
  await rig.git.commit(shop('2'));
  await rig.git.git('push', 'origin', `HEAD:refs/heads/${branch}`);
  await rig.gantry('app sync shop --no-wait');
  expect((await rig.run()).releases).toMatchObject([{ commit, phase: 'Succeeded' }]);
  expect(await imageOf(rig.client, 'api')).toBe('shop:1');
  expect(await condition('SourceAvailable')).toMatchObject(
    problem ? { status: 'False', message: expect.stringContaining(problem) } : { status: 'True' },
  );
});

test.each([
  ['Ingress', 'networking.k8s.io/v1', { defaultBackend: { service: { name: 'api', port: { number: 80 } } } }],
  ['HTTPRoute', 'gateway.networking.k8s.io/v1', { rules: [{ backendRefs: [{ name: 'api', port: 80 }] }] }],
])('a release whose %s has lost its backend is rolled back', async (kind, apiVersion, spec) => {
  await deployFirst();
  await rig.git.push(
    shop(
      '2',
      object(apiVersion, kind, 'api', { spec }),
      object('v1', 'Service', 'api', { spec: { selector: { app: 'typo' }, ports: [{ port: 80 }] } }),
    ),
  );
  await rig.run();
  expect((await condition('Released'))?.message).toMatch(
    new RegExp(`was rolled back: ${kind.toLowerCase()}/api: .*app=typo matches no task`),
  );
});

test('the warnings of the API server are part of a release', async () => {
  await deployFirst(
    '',
    service('small', '', {
      template: {
        spec: { containers: [{ name: 'main', image: 'shop:1', resources: { requests: { memory: 128 } } }] },
      },
    }),
  );
  expect((await rig.gantry('app history shop')).out).toMatch(/Warning: .*memory/);
});

test('an object of another application is not taken over', async () => {
  const stdin = JSON.stringify(service('api', 'other:1'));
  await rig.gantry('apply -f - --project-name other', { stdin });
  await deployFirst();
  expect((await condition('Released'))?.message).toContain('belongs to the application default/other');
  expect(await jobs()).toEqual(['api']);
});

test('a Kustomization is rendered by kustomize', needs(program('kustomize')), async () => {
  const kustomization = { resources: ['../base'], images: [{ name: 'shop', newTag: '7' }] };
  await rig.git.push({
    'base/kustomization.yaml': { resources: ['api.json'] },
    'base/api.json': service('api', 'shop:1'),
    'production/kustomization.yaml': kustomization,
  });
  await rig.create('--path production/');
  await rig.run();
  expect(await imageOf(rig.client, 'api')).toBe('shop:7');
});

describe('a secret that age has encrypted', needs(program('age')), () => {
  const encrypt = async (input: string, ...flags: string[]) => {
    const recipient = (await rig.gantry('app key')).out.trim();
    return (
      await execa('age', ['-r', recipient, ...flags], { input, encoding: 'buffer', stripFinalNewline: false })
    ).stdout;
  };

  test('reaches a Compose service, whose override file and variables apply', async () => {
    await rig.git.push({
      'compose.yaml': 'services: {api: {image: "shop:$TAG", env_file: db.env}}',
      'compose.production.yaml': 'services: {api: {x-gantry: {hosts: [shop.example.com]}, expose: [80]}}',
      'db.env.age': await encrypt('PASSWORD=correct-horse\n', '--armor'),
      'other.env.age': 'meant for another cluster',
    });
    await rig.create('--path compose.yaml --path compose.production.yaml --set TAG=5');
    expect(await rig.run()).toMatchObject({ release: 1, urls: ['http://shop.example.com'] });
    expect((await rig.client.get(Secret, key('api-env'))).data).toEqual({ PASSWORD: btoa('correct-horse') });
    expect(await imageOf(rig.client, 'api')).toBe('shop:5');
  });

  test('is never left out silently, and never shown', async () => {
    const secret =
      'apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData:\n  password: correct-horse\n';
    await rig.git.push({ ...shop('1'), 'db.yaml.age': await encrypt(secret) });
    await rig.create();
    await rig.run();
    await rig.git.push({ 'db.yaml.age': await encrypt(`${secret}  other: "battery-staple: x\n`) });
    await rig.run();
    expect((await condition('Released'))?.message).toMatch(/db\.yaml:\d/);
    await rig.client.delete(Secret, key('gantry-age-key'));
    await rig.gantry('app key');
    await rig.git.push({});
    await rig.run();
    expect((await condition('Released'))?.message).toMatch(
      /cannot decrypt db\.yaml\.age: .* 'gantry app key'/,
    );
    expect((await rig.client.get(Secret, key('db'))).data).toEqual({ password: btoa('correct-horse') });
    expect(JSON.stringify([await rig.read(), rig.log])).not.toMatch(/horse|battery/);
  });
});

test('an application is Unknown and raises an alert while its deployer cannot report its checks', async () => {
  await rig.git.push({ 'shop.json': list(settings({ level: '1' })) });
  await rig.create();
  await rig.run();
  await rig.client.create(Job, deployerJob(await rig.read()));
  await finishRollouts(rig.client, rig.clock.now());
  const why = async () => (await rig.gantry('why application/shop')).out;
  const alerts = async () => evaluateApplicationAlerts(await rig.read(), rig.clock.now()).activeAlerts;
  const versions = new Set();
  for (let check = 0; check < 11; check++) {
    await rig.clock.advance(30_000);
    await rig.deployer.checkSource(rig.signal);
    versions.add((await rig.read()).metadata.resourceVersion);
  }
  expect(versions.size).toBe(3);
  expect(await why()).toMatch(/^application\/shop is Healthy/);

  const { roleRef, subjects = [] } = await rig.client.get(RoleBinding, key('gantry-deployer'));
  await rig.client.delete(RoleBinding, key('gantry-deployer'));
  await rig.clock.advance(330_000);
  await expect(rig.deployer.checkSource(rig.signal)).rejects.toMatchObject({ reason: 'Forbidden' });
  expect(await why()).toMatch(
    /is Unknown\nCause: job\/shop-deployer has reported no check .*gantry logs job\/shop-deployer/s,
  );
  expect(await alerts()).toMatchObject([{ on: 'Stuck', reason: 'NotChecked' }]);

  await rig.client.create(RoleBinding, { metadata: key('gantry-deployer'), roleRef, subjects });
  await rig.clock.advance(1000);
  await rig.deployer.checkSource(rig.signal);
  expect(await why()).toMatch(/^application\/shop is Healthy/);
  expect(await alerts()).toEqual([]);
});

test('a repository of templates fills the catalog, and a commit with an invalid one is rejected', async () => {
  await rig.git.push({
    'README.md': 'Templates',
    'flags/template.yaml': 'description: Flags',
    'flags/all.yaml': settings({ level: `\${{ name }}` }),
  });
  await rig.create('-n gantry-catalog');
  const { run } = await rig.newDeployer('gantry-catalog');
  await run();
  await rig.git.push({ 'flags/template.yaml': 'description: Flags\nparams: []' });
  expect((await run()).releases?.at(-1)).toMatchObject({
    phase: 'Rejected',
    message: expect.stringContaining('flags/template.yaml:2'),
  });
  await rig.gantry('app create mine --template custom/flags');
  expect(await level()).toBe('mine');
});
