// @module-tag ci
/** Tests previews with the deployers of both namespaces and the preview controller, each with its own permissions. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  Ingress,
  Job,
  Namespace,
  ResourceQuota,
  RoleBinding,
  Secret,
  Service,
} from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import type { Client } from '../../../client/client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { FaultyClient } from '../../../client/testing/faulty-client.ts';
import { previewController } from '../../../controllers/applications/previews/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { controllers } from '../../cli/workflows/workflow-line.ts';
import { imageOf, list, object, service } from './app-objects.ts';
import { accountOf, type DeployerRig, deployerRig } from './deployer-rig.ts';

let rig: DeployerRig;
let runtime: ControllerRuntime | undefined;

async function startController(client: Client = rig.cluster.clientAs(controllers)) {
  await runtime?.stop({ graceMs: 0 });
  const { clock, random } = rig.cluster;
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' }).add(
    previewController(),
  );
  const started = runtime.start();
  await rig.cluster.until(() => runtime?.hasSynced);
  await started;
}

const backend = { service: { name: 'api', port: { number: 80 } } };
const http = { paths: [{ path: '/', pathType: 'Prefix', backend }] };
const shop = (tag: string) => ({
  'shop.json': list(
    { ...service('api', `shop:${tag}`), metadata: { name: 'api', namespace: 'default' } },
    object('v1', 'Service', 'api', { spec: { type: 'NodePort', ports: [{ port: 80, nodePort: 30080 }] } }),
    object('networking.k8s.io/v1', 'Ingress', 'api', {
      spec: { rules: [{ host: 'shop.example.com', http }, { http }] },
    }),
  ),
});

async function pushBranch(branch: string, tag: string) {
  await rig.git.git('checkout', '-B', branch, 'main');
  return rig.git.push(shop(tag));
}

/** Runs the parent's deployer until the controller has answered it. */
async function previews() {
  await rig.run();
  await rig.cluster.settle([runtime!]);
  return (await rig.run()).previews ?? [];
}

const alice = { name: 'alice', groups: ['system:authenticated'] };

beforeEach(async () => {
  rig = await deployerRig();
  await rig.git.push(shop('1'));
  await rig.gantry('label namespace default gantry.dev/host-network=forbid');
  await rig.client.create(ResourceQuota, {
    metadata: { namespace: 'default', name: 'team' },
    spec: { hard: { pods: '7' } },
  });
  await rig.client.create(RoleBinding, {
    metadata: { namespace: 'default', name: 'alice' },
    roleRef: { kind: 'ClusterRole', name: 'view' },
    subjects: [{ kind: 'User', name: 'alice' }],
  });
  await rig.create('--previews feature/*');
  await startController();
});
afterEach(async () => {
  await runtime?.stop({ graceMs: 0 });
  await rig.stop();
});

test('a matching branch runs in a namespace of its own, under its own host name, until it is deleted', async () => {
  await rig.gantry('app key');
  const previewKey = (await rig.gantry('app key --previews')).out;
  await pushBranch('experiment', '3');
  const commit = await pushBranch('feature/Login', '2');
  const [{ namespace = '' } = {}, ...others] = await previews();
  expect([namespace, others]).toEqual([expect.stringMatching(/^shop-feature-login-\w{8}$/), []]);
  await (await rig.newDeployer(namespace)).run();
  expect(await previews()).toEqual([
    { branch: 'feature/Login', namespace, commit, urls: ['http://feature-login.shop.example.com'] },
  ]);
  expect([await imageOf(rig.client, 'api'), await imageOf(rig.client, 'api', namespace)]).toEqual([
    'shop:1',
    'shop:2',
  ]);
  expect((await rig.client.get(Ingress, { namespace, name: 'api' })).spec?.rules).toHaveLength(1);
  expect((await rig.client.get(Service, { namespace, name: 'api' })).spec.type).toBe('ClusterIP');
  expect((await rig.client.get(ResourceQuota, { namespace, name: 'team' })).spec?.hard).toEqual({
    pods: '7',
  });
  expect((await rig.client.get(Namespace, { name: namespace })).metadata.labels).toMatchObject({
    'gantry.dev/host-network': 'forbid',
  });
  expect((await rig.gantry(`app key -n ${namespace}`)).out).toBe(previewKey);
  expect((await rig.gantry('app list')).out).toMatch(/^shop@feature\/Login +shop-feature-login-\w+ +1 /m);
  expect(await rig.gantry('app history shop@feature/Login')).toEqual(
    await rig.gantry(`app history shop -n ${namespace}`),
  );
  expect((await rig.gantry('app history shop@other')).err).toContain('has no preview of the branch "other"');

  const isDeleted = async () =>
    (await rig.client.get(Namespace, { name: namespace })).metadata.deletionTimestamp !== undefined;
  await rig.git.git('push', 'origin', '--delete', 'feature/Login');
  rig.server.isDown = true;
  await previews();
  expect(await isDeleted()).toBe(false);
  rig.server.isDown = false;
  expect(await previews()).toEqual([]);
  expect(await isDeleted()).toBe(true);
});

test('the team has its roles in a preview, and a preview has none in production or in another preview', async () => {
  await pushBranch('feature/a', '2');
  await pushBranch('feature/b', '3');
  const [a = '', b = ''] = (await previews()).map(({ namespace }) => namespace);
  const mayList = (user: typeof alice, resource: typeof Job | typeof Secret, namespace: string) =>
    rig.cluster
      .clientAs(user)
      .list(resource as typeof Job, { namespace })
      .then(
        () => true,
        () => false,
      );
  expect([await mayList(alice, Job, a), await mayList(alice, Secret, a)]).toEqual([true, false]);
  expect(
    await Promise.all([a, b, 'default'].map((namespace) => mayList(accountOf(a), Secret, namespace))),
  ).toEqual([true, false, false]);
  expect(await mayList(accountOf('other'), Job, a)).toBe(false);
  await rig.client.delete(RoleBinding, { namespace: 'default', name: 'alice' });
  expect(await mayList(alice, Job, a)).toBe(false);
});

test('previews stay within the limit, which only an administrator of the cluster can change', async () => {
  await rig.gantry('label namespace default gantry.dev/max-previews=1 --overwrite');
  await pushBranch('feature/b', '2');
  await previews();
  await pushBranch('feature/a', '2');
  await previews();
  expect(conditionOf((await rig.read()).status.conditions, 'PreviewsCreated')?.message).toMatch(
    /^no preview for feature\/a, because the namespace allows 1/,
  );
  const bind = (kind: string, metadata: object, role: string) => ({
    ...object('rbac.authorization.k8s.io/v1', kind, '', {
      roleRef: { kind: 'ClusterRole', name: role },
      subjects: [{ kind: 'User', name: 'alice' }],
    }),
    metadata,
  });
  const creator = object('rbac.authorization.k8s.io/v1', 'ClusterRole', 'creator', {
    rules: [{ apiGroups: [''], resources: ['namespaces'], verbs: ['create'] }],
  });
  const stdin = JSON.stringify(
    list(
      creator,
      bind('RoleBinding', { name: 'owner' }, 'cluster-admin'),
      bind('ClusterRoleBinding', { name: 'creator' }, 'creator'),
    ),
  );
  expect((await rig.gantry('apply -f -', { stdin })).code).toBe(0);
  expect(
    (await rig.gantry('label namespace default gantry.dev/max-previews=9 --overwrite', { user: alice })).err,
  ).toContain('a RoleBinding is not enough');
  const labels = { 'gantry.dev/roles-from': 'default' };
  await expect(
    rig.cluster.clientAs(alice).create(Namespace, { metadata: { name: 'free', labels } }),
  ).rejects.toThrow('gantry.dev/roles-from');
});

test('a controller that is killed after creating the namespace has granted no role there, and later finishes', async () => {
  const faulty = new FaultyClient(rig.cluster.clientAs(controllers)).inject({
    verb: 'create',
    kind: 'Namespace',
    fault: 'crashAfter',
  });
  await startController(faulty.client);
  await pushBranch('feature/a', '2');
  const [{ namespace = '' } = {}] = (await rig.run()).previews ?? [];
  await rig.cluster.until(() => faulty.crashed);
  await expect(rig.cluster.clientAs(alice).list(Job, { namespace })).rejects.toThrow('forbidden');
  await startController();
  await previews();
  await rig.client.get(ResourceQuota, { namespace, name: 'team' });
  expect((await rig.read(namespace)).spec.source?.ref).toBe('refs/heads/feature/a');
});
