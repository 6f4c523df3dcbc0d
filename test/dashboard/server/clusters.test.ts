import { readFileSync, rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { Deployment, MemberCluster, Namespace, RoleBinding, Secret } from '../../../api/kinds/resources.ts';
import { clusterRows, memberWorkloads } from '../../../dashboard/server/clusters.ts';
import { admin, ControlPlane } from '../../controllers/control-plane.ts';
import { selector, templateOf } from '../../controllers/fleet/deployment/spread-fleet.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

it("a namespace's user sees its workloads in a member, but neither other namespaces nor capacity", async () => {
  const [hub, member] = await Promise.all([ControlPlane.start(), ControlPlane.start()]);
  for (const plane of [hub, member]) onTestFinished(() => plane.stop());
  const file = scratchPath('gantry-member-');
  await member.listen(file, admin);
  const data = { kubeconfig: readFileSync(file, 'base64') };
  rmSync(file);
  await hub.client.create(Secret, { metadata: { namespace: 'kube-system', name: 'eu' }, data });
  const namespaces = ['default', 'other'];
  const cluster = await hub.client.create(MemberCluster, {
    metadata: { name: 'eu' },
    spec: { secretName: 'eu', namespaces },
  });
  await hub.client.updateStatus(MemberCluster, {
    ...cluster,
    status: { nodes: 3, conditions: [{ type: 'Ready', status: 'True' }] },
  });
  await hub.client.create(RoleBinding, {
    metadata: { name: 'kim' },
    subjects: [{ kind: 'User', name: 'kim' }],
    roleRef: { kind: 'ClusterRole', name: 'view' },
  });
  await member.client.create(Namespace, { metadata: { name: 'other' } });
  for (const namespace of namespaces)
    await member.client.create(Deployment, {
      metadata: { namespace, name: 'web' },
      spec: { selector, template: templateOf('v1') },
    });

  const kim = hub.clientAs({ name: 'kim', groups: ['system:authenticated'] });
  const scope = (namespace?: string) => ({ name: 'eu', namespace, nowMs: 0 });
  await eventuallyPasses(async () =>
    expect(await clusterRows(kim, 'default')).toEqual([{ name: 'eu', namespaces: ['default'] }]),
  );
  expect((await memberWorkloads(kim, scope('default'))).rows).toMatchObject([
    { namespace: 'default', kind: 'Deployment' },
  ]);
  for (const namespace of ['other', undefined])
    await expect(memberWorkloads(kim, scope(namespace))).rejects.toMatchObject({ reason: 'Forbidden' });
  expect(await clusterRows(hub.client, undefined)).toMatchObject([{ details: { nodes: 3 } }]);
  expect((await memberWorkloads(hub.client, scope())).rows).toHaveLength(2);
});
