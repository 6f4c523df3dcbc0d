import { readFileSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readableResources } from '../../../../api/kinds/fleet/member-permissions.ts';
import { Job, MemberCluster, Namespace, RoleBinding, Secret } from '../../../../api/kinds/resources.ts';
import { resourcesWith } from '../../../../api/kinds/resources-by-trait.ts';
import type { Client } from '../../../../client/client.ts';
import { listMembers, memberClient } from '../../../../operations/fleet/member-client.ts';
import { listMemberProblems } from '../../../../operations/why/member-problems.ts';
import { admin, ControlPlane } from '../../../controllers/control-plane.ts';
import { scratchPath } from '../../../kit/scratch-path.ts';

let hub: ControlPlane;
let member: ControlPlane;
const editorOf = (namespace: string): Client =>
  hub.clientAs({ name: namespace, groups: ['system:authenticated'] });

// The hub has an administrator's credentials here, so only the hub's own checks protect the member.
beforeAll(async () => {
  [hub, member] = await Promise.all([ControlPlane.start(), ControlPlane.start()]);
  const file = scratchPath('gantry-member-');
  await member.listen(file, admin);
  const data = { kubeconfig: readFileSync(file, 'base64') };
  rmSync(file);
  await hub.client.create(Secret, { metadata: { namespace: 'kube-system', name: 'eu' }, data });
  const spec = { secretName: 'eu', namespaces: ['red', 'green'] };
  const cluster = await hub.client.create(MemberCluster, { metadata: { name: 'eu' }, spec });
  await hub.client.updateStatus(MemberCluster, {
    ...cluster,
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  });
  for (const namespace of ['red', 'blue']) {
    for (const { client } of [hub, member]) await client.create(Namespace, { metadata: { name: namespace } });
    const metadata = { namespace, name: 'a' };
    await hub.client.create(RoleBinding, {
      metadata,
      subjects: [{ kind: 'User', name: namespace }],
      roleRef: { kind: 'ClusterRole', name: 'edit' },
    });
    await member.client.create(Job, {
      metadata,
      spec: { template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } },
    });
  }
});
afterAll(() => Promise.all([hub.stop(), member.stop()]));

test('a user lists and watches its own namespace in a member', async () => {
  const client = memberClient(editorOf('red'), 'eu');
  expect((await client.list(Job, { namespace: 'red' })).items).toHaveLength(1);
  const watch = new AbortController();
  const first = await client
    .watch(Job, { namespace: 'red', signal: watch.signal })
    [Symbol.asyncIterator]()
    .next();
  watch.abort();
  expect(first.value).toMatchObject({ type: 'ADDED', object: { metadata: { name: 'a' } } });
});

test('a user sees only the members of its namespace, and not their other namespaces', async () => {
  expect(await listMembers(editorOf('red'), 'red')).toEqual([{ name: 'eu', namespaces: ['red'] }]);
  expect(await listMembers(editorOf('blue'), 'blue')).toEqual([]);
  for (const namespace of ['red', undefined])
    await expect(listMembers(editorOf('blue'), namespace)).rejects.toMatchObject({ reason: 'Forbidden' });
});

test.each([
  ['blue', 'namespaces/red/pods', 'Forbidden'],
  ['blue', 'namespaces/blue/pods', 'NotFound'],
  ['red', 'pods', 'Forbidden'],
  ['red', 'nodes', 'Forbidden'],
  ['red', 'namespaces/red/secrets', 'Forbidden'],
  ['red', 'namespaces/red/pods/a/exec', 'Forbidden'],
  ['red', 'namespaces/red/pods/a/proxy/x', 'Forbidden'],
  ['red', 'namespaces/red/pods/../../blue/pods', 'BadRequest'],
  ['red', 'namespaces/red/pods/..%2F..%2Fblue%2Fpods', 'BadRequest'],
])('a user of namespace %s cannot read %s', async (user, path, reason) => {
  await expect(editorOf(user).raw(`/clusters/eu/api/v1/${path}`)).rejects.toMatchObject({ reason });
});

test.each([
  ['blue', 'namespaces/red/pods', 'Forbidden'],
  ['blue', 'namespaces/blue/pods', 'NotFound'],
  ['red', 'pods', 'Forbidden'],
  ['red', 'nodes', 'Forbidden'],
])('a user of namespace %s cannot read the metrics of %s', async (user, path, reason) => {
  const read = editorOf(user).raw(`/clusters/eu/apis/metrics.k8s.io/v1beta1/${path}`);
  await expect(read).rejects.toMatchObject({ reason });
});

test('a user reads the metrics of its own namespace, and is told what its list of problems lacks', async () => {
  const client = editorOf('red');
  expect(await client.raw('/clusters/eu/apis/metrics.k8s.io/v1beta1/namespaces/red/tasks')).toMatchObject({
    items: [],
  });
  const { warnings } = await listMemberProblems(
    client,
    { name: 'eu', type: 'Gantry', namespaces: ['red'] },
    0,
  );
  expect(warnings).toContain('the answer may be incomplete, because you may not list nodes');
});

test('the hub may read every kind that raises alerts', () => {
  expect(
    resourcesWith(({ alerts }) => alerts).filter(
      ({ group, plural }) => !readableResources.get(group)?.includes(plural),
    ),
  ).toEqual([]);
});

test('even an administrator cannot write, or read all namespaces at once', async () => {
  const client = memberClient(hub.client, 'eu');
  await expect(client.delete(Job, { namespace: 'red', name: 'a' })).rejects.toMatchObject({
    reason: 'MethodNotAllowed',
  });
  await expect(client.list(Job)).rejects.toThrow('one namespace at a time');
});
