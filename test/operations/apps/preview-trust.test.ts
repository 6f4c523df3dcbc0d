// @module-tag ci
/** Tests what a preview gets from its parent, and what a branch can do to the parent through its preview. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  Application,
  ConfigMap,
  EndpointSlice,
  Namespace,
  RoleBinding,
  Secret,
  Task,
} from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import type { Client } from '../../../client/client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { FaultyClient } from '../../../client/testing/faulty-client.ts';
import { previewNetworkController } from '../../../controllers/applications/previews/network.ts';
import { previewController } from '../../../controllers/applications/previews/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { controllers } from '../../cli/workflows/workflow-line.ts';
import { list, object } from './app-objects.ts';
import { accountOf, type DeployerRig, deployerRig } from './deployer-rig.ts';

let rig: DeployerRig;
let runtime: ControllerRuntime | undefined;
const key = { namespace: 'default', name: 'shop' };

async function startControllers(client: Client = rig.cluster.clientAs(controllers)) {
  await runtime?.stop({ graceMs: 0 });
  const { clock, random } = rig.cluster;
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' })
    .add(previewController())
    .add(previewNetworkController);
  const started = runtime.start();
  await rig.cluster.until(() => runtime?.hasSynced);
  await started;
}

async function settle() {
  await rig.cluster.settle([runtime!]);
  await rig.clock.advance(100);
  await rig.cluster.settle([runtime!]);
}

async function previews() {
  await rig.run();
  await settle();
  return (await rig.run()).previews ?? [];
}

/** Pushes the branch, and returns the namespace of its preview. */
async function previewOf(branch: string) {
  await rig.git.git('push', 'origin', `main:refs/heads/${branch}`);
  return (await previews()).find((each) => each.branch === branch)!.namespace;
}

const create = (flags = '') =>
  rig.gantry(`app create shop --git ${rig.git.url} --no-wait --previews * ${flags}`.trim());
const change = (previews: object) =>
  rig.client.patch(Application, key, { type: 'merge', body: { spec: { previews } } });
const labelsOf = async (name: string) => (await rig.client.get(Namespace, { name })).metadata.labels ?? {};
const apply = async (...objects: object[]) =>
  expect((await rig.gantry('apply -f -', { stdin: JSON.stringify(list(...objects)) })).code).toBe(0);

/** Stores the application as an earlier version did. */
async function makeOld() {
  const application = await rig.read();
  delete application.spec.previews!.isolated;
  const value = Buffer.from(JSON.stringify(application));
  const put = { type: 'put', key: '/registry/gantry.dev/applications/default/shop', value } as const;
  await rig.cluster.store.transact({ compares: [], operations: [put] });
  expect((await rig.read()).spec.previews?.isolated).toBeUndefined();
}

async function runInProduction(name: string, address: string) {
  const task = await rig.client.create(Task, {
    metadata: { namespace: 'default', name },
    spec: { hostNetwork: false, containers: [{ name: 'main', image: 'db' }] },
  });
  await rig.client.updateStatus(Task, { ...task, status: { ...task.status, addresses: [address] } });
}

async function closedTo(namespace: string) {
  await settle();
  const labelSelector = `gantry.dev/closed-to=${namespace}`;
  const { items } = await rig.client.list(EndpointSlice, { namespace: 'kube-system', labelSelector });
  return items.flatMap(({ endpoints }) => endpoints.flatMap(({ addresses }) => addresses)).sort();
}

beforeEach(async () => {
  rig = await deployerRig();
  await rig.git.push({ 'shop.json': list(object('v1', 'ConfigMap', 'settings')) });
  await startControllers();
});
afterEach(async () => {
  await runtime?.stop({ graceMs: 0 });
  await rig.stop();
});

// Public case 65
test("a preview gets its own values and none of production's, and a warning names those", async () => {
  await create('--set HOST=db.default --set PASSWORD=of-production --preview-set HOST=db');
  const warnings: string[] = [];
  await rig.cluster.client
    .withWarningHandler((text) => warnings.push(text))
    .create(
      Application,
      { metadata: { ...key, name: 'same' }, spec: (await rig.read()).spec },
      { dryRun: true },
    );
  expect(warnings).toEqual([
    expect.stringMatching(/not get these entries of spec.values: PASSWORD; .*--preview-set/),
  ]);
  const namespace = await previewOf('x');
  const child = await rig.read(namespace);
  expect(child.spec.values).toEqual({ HOST: 'db' });

  const spec = { ...child.spec, values: (await rig.read()).spec.values! };
  const byOldDeployer = await rig.cluster
    .clientAs(accountOf('default'))
    .update(Application, { ...child, spec });
  expect(byOldDeployer.spec.values).toEqual({ HOST: 'db' });
});

test('previews from an earlier version stay as they are, and say so, until their owner chooses', async () => {
  await rig.gantry('label namespace default environment=production');
  await create('--set PASSWORD=of-production');
  await makeOld();
  await runInProduction('db', '10.64.0.5');
  await change({ branches: ['x'] });
  const namespace = await previewOf('x');
  const state = async () => [
    (await rig.read(namespace)).spec.values,
    (await labelsOf(namespace))['environment'],
    await closedTo(namespace),
    conditionOf((await rig.read()).status.conditions, 'PreviewsIsolated')?.status,
  ];
  const shared = [{ PASSWORD: 'of-production' }, 'production', []];
  expect(await state()).toEqual([...shared, 'False']);
  expect((await rig.gantry('app list')).out).toContain('set spec.previews.isolated to true');
  await change({ isolated: true });
  await previews();
  expect(await state()).toEqual([undefined, undefined, ['10.64.0.5'], undefined]);
  await change({ isolated: false });
  await previews();
  expect(await state()).toEqual([...shared, undefined]);
});

test('a preview gets the labels that restrict, and of the others only those that an administrator lists', async () => {
  await rig.gantry(
    'label namespace default environment=production team=a pod-security.kubernetes.io/enforce=privileged pod-security.kubernetes.io/warn=restricted gantry.dev/host-network=allow',
  );
  await rig.gantry('annotate namespace default gantry.dev/preview-labels=team');
  await create();
  const namespace = await previewOf('x');
  expect(await labelsOf(namespace)).toEqual({
    team: 'a',
    'pod-security.kubernetes.io/warn': 'restricted',
    'gantry.dev/host-network': 'forbid',
    'gantry.dev/isolated-from': 'default',
    'gantry.dev/policies-from': 'default',
    'gantry.dev/preview-of': 'default',
    'gantry.dev/roles-from': 'default',
    'kubernetes.io/metadata.name': namespace,
  });
});

test.each([
  ['its name', { 'kubernetes.io/metadata.name': 'default' }],
  ['a label', { environment: 'production' }],
])(
  'an admission policy that selects the parent by %s applies in a preview, with its parameters',
  async (_by, matchLabels) => {
    await rig.gantry('label namespace default environment=production');
    await create();
    const namespace = await previewOf('x');
    const limits = (namespace: string, banned: string) => ({
      metadata: { namespace, name: 'limits' },
      data: { banned },
    });
    await rig.client.create(ConfigMap, limits('default', 'bad'));
    await rig.client.create(ConfigMap, limits(namespace, 'other'));
    await rig.client.create(Namespace, { metadata: { name: 'other' } });
    const admission = 'admissionregistration.k8s.io/v1';
    const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] };
    const expression =
      "namespaceObject.metadata.labels.environment == 'production' && object.metadata.name != params.data.banned";
    await apply(
      object(admission, 'ValidatingAdmissionPolicy', 'names', {
        spec: {
          paramKind: { apiVersion: 'v1', kind: 'ConfigMap' },
          matchConstraints: { resourceRules: [rule] },
          validations: [{ expression, message: 'banned name' }],
        },
      }),
      object(admission, 'ValidatingAdmissionPolicyBinding', 'names', {
        spec: {
          policyName: 'names',
          validationActions: ['Deny'],
          paramRef: { name: 'limits', parameterNotFoundAction: 'Deny' },
          matchResources: { namespaceSelector: { matchLabels } },
        },
      }),
    );
    const branch = rig.cluster.clientAs(accountOf(namespace));
    await expect(branch.create(Secret, { metadata: { namespace, name: 'bad' } })).rejects.toThrow(
      'banned name',
    );
    await branch.create(Secret, { metadata: { namespace, name: 'good' } });
    await rig.client.create(Secret, { metadata: { namespace: 'other', name: 'bad' } });
  },
);

// Public case 65
test("production's addresses are closed to a preview, which cannot open them, also after a controller is killed", async () => {
  await runInProduction('db', '10.64.0.5');
  const faulty = new FaultyClient(rig.cluster.clientAs(controllers));
  await create();
  const namespace = await previewOf('x');
  expect(await closedTo(namespace)).toEqual(['10.64.0.5']);
  await startControllers(
    faulty.inject({ verb: 'update', kind: 'EndpointSlice', fault: 'crashAfter' }).client,
  );
  await runInProduction('cache', '10.64.0.6');
  await rig.clock.advance(100);
  await rig.cluster.until(() => faulty.crashed);
  await startControllers();
  expect(await closedTo(namespace)).toEqual(['10.64.0.5', '10.64.0.6']);

  await rig.client.create(RoleBinding, {
    metadata: { namespace: 'default', name: 'everything' },
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'default', name: 'deployer' }],
  });
  const branch = rig.cluster.clientAs(accountOf(namespace));
  const body = { metadata: { labels: { 'gantry.dev/isolated-from': null } } };
  await expect(branch.patch(Namespace, { name: namespace }, { type: 'merge', body })).rejects.toThrow(
    'not enough',
  );
  const slice = { addressType: 'IPv4', endpoints: [{ addresses: ['10.64.0.5'] }] } as EndpointSlice;
  await expect(
    branch.create(EndpointSlice, { ...slice, metadata: { namespace, name: 'db' } }),
  ).rejects.toThrow('an isolated preview cannot choose the addresses of a Service');
});

test('a preview gets the Git credentials, but no other key of their Secret', async () => {
  const stringData = { password: 'read', 'commit-status-token': 'write', other: 'of-production' };
  await rig.client.create(Secret, { metadata: { namespace: 'default', name: 'git' }, stringData });
  await create('--secret git');
  const namespace = await previewOf('x');
  expect((await rig.client.get(Secret, { namespace, name: 'git' })).data).toEqual({ password: btoa('read') });
});

// Public case 82
test('branches whose names give one host name get different ones, and keep them', async () => {
  await create();
  const prefixIn = async (namespace: string) =>
    (await rig.read(namespace)).metadata.annotations?.['gantry.dev/preview-name'];
  const first = await previewOf('fix/a_b');
  const second = await previewOf('fix/A-b');
  const prefix = await prefixIn(second);
  expect([await prefixIn(first), prefix]).toEqual(['fix-a-b', expect.stringMatching(/^fix-a-b-\w{6}$/)]);
  await rig.git.git('push', 'origin', '--delete', 'fix/a_b');
  await change({ paths: ['shop.json'] });
  await previews();
  expect(await prefixIn(second)).toBe(prefix);
});

test("only a bounded part of a preview's status reaches production's", async () => {
  await create();
  const namespace = await previewOf('x');
  await (await rig.newDeployer(namespace)).run();
  const child = await rig.read(namespace);
  const long = 'x'.repeat(300_000);
  child.status.urls = [`http://${long}`, 'javascript:alert(1)', ...Array(900).fill('http://x.example.com')];
  child.status.releases![0]!.commit = long;
  const problem = child.status.conditions![0]!;
  Object.assign(problem, { status: 'False', message: long.slice(0, 30_000) });
  await rig.cluster.clientAs(accountOf(namespace)).updateStatus(Application, child);
  expect(await previews()).toEqual([
    { branch: 'x', namespace, urls: Array(8).fill('http://x.example.com'), message: long.slice(0, 400) },
  ]);
});
