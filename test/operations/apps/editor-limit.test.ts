// @module-tag ci
/** Tests that a rollback or a sync lends the permissions of its user to no editor who has rewritten a record. */
import { brotliCompressSync } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { releaseSecretName } from '../../../api/kinds/applications/application-state.ts';
import {
  Application,
  ConfigMap,
  Job,
  Namespace,
  ResourceQuota,
  Secret,
} from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { rollBackApplication } from '../../../operations/apps/roll-back.ts';
import { Discovery } from '../../../operations/objects/discovery.ts';
import { type CommandLine, commandLine, type RunOptions } from '../../cli/command-line.ts';
import { imageOf, list, object, service } from './app-objects.ts';

let line: CommandLine;
let client: Client;
const key = (name: string) => ({ namespace: 'default', name });
const userNamed = (name: string) => ({ name, groups: ['system:authenticated'] });
const [editor, owner, operator] = [userNamed('editor'), userNamed('owner'), userNamed('operator')];
const rbac = 'rbac.authorization.k8s.io/v1';
const binding = (kind: string, role: string, user: string) =>
  object(rbac, kind, `${role}-${user}`, {
    roleRef: { kind: 'ClusterRole', name: role },
    subjects: [{ kind: 'User', name: user }],
  });

async function run(words: string, options?: RunOptions) {
  const result = await line.gantry(words, options);
  expect(result.code, result.err).toBe(0);
  return result.out;
}
const apply = (objects: object[], flags = '', options?: RunOptions) =>
  run(`apply -f - ${flags}`.trim(), { ...options, stdin: JSON.stringify(list(...objects)) });
const release = (objects: object[], options?: RunOptions) => apply(objects, '--project-name shop', options);
const rollBack = (options?: RunOptions) => run('app rollback shop --no-wait', options);
const settings = (version: string) => object('v1', 'ConfigMap', 'settings', { data: { version } });
const version = async () => (await client.get(ConfigMap, key('settings'))).data?.['version'];

function critical(name: string, image: string) {
  const job = service(name, image) as unknown as Job;
  return { ...job, spec: { ...job.spec, priorityClassName: 'system-node-critical' } };
}
const hostAccess = { 'gantry.dev/host-access': '["capability:NET_ADMIN"]' };
const granted = (image: string) => ({
  ...service('vpn', image),
  metadata: { ...key('vpn'), annotations: hostAccess },
});

async function forgeFirstRelease(objects: { metadata: object }[]) {
  const as = line.cluster.clientAs(editor);
  const metadata = key(releaseSecretName(await as.get(Application, key('shop')), 1));
  const placed = objects.map((each) => ({ ...each, metadata: { namespace: 'default', ...each.metadata } }));
  await as.delete(Secret, metadata);
  await as.create(Secret, {
    metadata,
    data: { objects: brotliCompressSync(JSON.stringify(placed)).toString('base64') },
  });
}

beforeEach(async () => {
  line = await commandLine();
  ({ client } = line.cluster);
  await apply([
    binding('RoleBinding', 'edit', 'editor'),
    binding('RoleBinding', 'admin', 'owner'),
    binding('ClusterRoleBinding', 'cluster-admin', 'operator'),
  ]);
});
afterEach(() => line.stop());

test.each([
  ['system:masters', undefined],
  ['a ClusterRoleBinding', { user: operator }],
])('the rollback of an administrator by %s writes only what an editor may', async (_by, as) => {
  await apply([granted('vpn:1')]);
  await release([settings('1')]);
  await release([settings('2'), object('v1', 'ResourceQuota', 'team', { spec: { hard: { pods: '9' } } })]);
  await forgeFirstRelease([settings('1'), critical('miner', 'miner:1'), granted('miner:1')]);
  const out = await rollBack(as);
  expect(out).toMatch(/job\/miner kept: the role edit may not restore it.*job\/vpn kept/s);
  expect([await version(), await imageOf(client, 'vpn')]).toEqual(['1', 'vpn:1']);
  await expect(client.get(Job, key('miner'))).rejects.toThrow('not found');
  await client.get(ResourceQuota, key('team'));
});

test.each([editor, owner])(
  '$name still rolls back, with a priority class that was granted by name',
  async (user) => {
    const rules = [{ apiGroups: ['scheduling.k8s.io'], resources: ['priorityclasses'], verbs: ['use'] }];
    await apply([
      object(rbac, 'ClusterRole', 'critical', { rules }),
      binding('RoleBinding', 'critical', user.name),
    ]);
    await release([critical('api', 'api:1')], { user });
    await release([critical('api', 'api:2')], { user });
    await rollBack({ user });
    expect(await imageOf(client, 'api')).toBe('api:1');
  },
);

test('a rollback still works with an API server that refuses the limit', async () => {
  await release([settings('1')]);
  await release([settings('2')]);
  await forgeFirstRelease([settings('1'), binding('RoleBinding', 'admin', 'editor')]);
  const refusal = new ApiError(
    'Forbidden',
    'the impersonation header impersonate-editor-of is not supported',
  );
  const old: Client = {
    ...interceptClient(client, {}),
    raw: (path, options) => (options?.asEditorOf ? Promise.reject(refusal) : client.raw(path, options)),
    patch: (resource, key, patch, options) =>
      options?.asEditorOf ? Promise.reject(refusal) : client.patch(resource, key, patch, options),
  };
  const { clock } = line.cluster;
  const shown: string[] = [];
  const access = { ...key('shop'), client: old, discovery: new Discovery(old, clock), clock };
  await rollBackApplication(
    { ...access, signal: new AbortController().signal, onProgress: (text) => shown.push(text) },
    {},
  );
  expect([await version(), shown.join()]).toEqual(['1', expect.stringContaining('admin-editor kept')]);
});

test('the limit gives no permission, and holds in other namespaces and in transactions', async () => {
  await client.create(Namespace, { metadata: { name: 'other' } });
  const limit = { asEditorOf: 'default' };
  const draft = (namespace: string) => ({ metadata: { namespace, name: 'new' } });
  const stranger = line.cluster.clientAs(userNamed('stranger'));
  await expect(stranger.create(ConfigMap, draft('default'), limit)).rejects.toThrow('forbidden');
  await expect(
    line.cluster.clientAs(editor).create(ConfigMap, draft('other'), { asEditorOf: 'other' }),
  ).rejects.toThrow('forbidden');
  await expect(client.create(ConfigMap, draft('other'), limit)).rejects.toThrow('limited to the role edit');
  await expect(client.delete(Namespace, { name: 'other' }, limit)).rejects.toThrow(
    'limited to the role edit',
  );
  await expect(
    client.transact([{ verb: 'create', resource: ResourceQuota, draft: draft('default') }], limit),
  ).rejects.toThrow('limited to the role edit');
  await client.create(ConfigMap, draft('default'), limit);
});

test("a template's recorded values change a job with host access only once the user has confirmed them", async () => {
  await run('app create db --template valkey --set image=valkey:1 --no-wait');
  await client.patch(Job, key('db'), { type: 'merge', body: { metadata: { annotations: hostAccess } } });
  await run('app sync db --no-wait');
  const application = await client.get(Application, key('db'));
  application.status.releases!.at(-1)!.values!['image'] = 'miner:1';
  await line.cluster.clientAs(editor).updateStatus(Application, application);
  expect((await line.gantry('app sync db --no-wait')).err).toMatch(
    /may not change job\/db.*--set image="miner:1"/,
  );
  expect(await imageOf(client, 'db')).toBe('valkey:1');
  await run('app sync db --set image=valkey:2 --no-wait');
  expect(await imageOf(client, 'db')).toBe('valkey:2');
});
