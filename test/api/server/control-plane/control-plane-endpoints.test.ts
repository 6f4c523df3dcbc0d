// @module-tag ci
/** The control plane report and the removal of a dead server, with three real etcd members. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { EtcdEndpoints } from '../../../../api/store/etcd-endpoints.ts';
import { probeMembers } from '../../../../api/store/etcd-members.ts';
import { reportRows } from '../../../../cluster/control-plane-status.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { TestEtcd } from '../../../kit/etcd.ts';
import { eventually } from '../../../kit/eventually.ts';
import { nodeUser, TestServer } from '../test-server.ts';

const records = '/api/v1/namespaces/kube-system/configmaps';
let members: TestEtcd[];
let etcd: EtcdEndpoints;
let server: TestServer;
/** The names of the etcd members, in the order of `members`. */
let names: string[];

beforeAll(async () => {
  // Without the check, etcd accepts a removal at once instead of five seconds after its start.
  members = await TestEtcd.startCluster(3, { arguments: ['--strict-reconfig-check=false'] });
  const endpoints = members.map(({ endpoint }) => endpoint);
  etcd = new EtcdEndpoints({ endpoints, clock: systemClock });
  server = await TestServer.start({ etcd });
  await eventually('all members have announced themselves', async () => {
    const probed = await probeMembers(etcd);
    names = endpoints.map((at) => probed.find(({ status }) => status?.endpoint === at)?.name ?? '');
    return !names.includes('');
  });
  const data = Object.fromEntries(names.map((name, at) => [`member.${name}`, `10.0.0.${at + 1}`]));
  await server.post(records, { metadata: { name: 'gantry-store' }, data });
});
afterAll(async () => {
  await server.close();
  etcd.close();
  await Promise.all(members.map((member) => member.stop()));
});

const rows = async () => reportRows((await server.get('/control-plane')).body);
const quorumBecomes = (message: string) =>
  eventually(message, async () => (await rows()).at(-1)?.message.includes(message) === true);

test('only administrators get the report or remove a server', async () => {
  for (const user of [{ name: 'eve', groups: ['system:authenticated'] }, nodeUser('n1')]) {
    expect((await server.get('/control-plane', { user })).status).toBe(403);
    expect(
      (await server.raw('DELETE', `/control-plane/servers/${names[0]}`, undefined, { user })).status,
    ).toBe(403);
  }
});

test('the report follows the members from three to a lost quorum, and only a dead one is removed', async () => {
  const last = `/control-plane/servers/${names[2]}`;
  await quorumBecomes('3 of 3 voting members healthy; tolerates 1 failure');
  expect((await server.delete(last)).status).toBe(409);
  expect((await server.delete('/control-plane/servers/other')).status).toBe(404);

  await members[2]!.kill();
  await quorumBecomes('2 of 3 voting members healthy; cannot tolerate a failure');
  expect(await rows()).toContainEqual({
    part: `etcd ${names[2]}`,
    isHealthy: false,
    message: expect.stringContaining('does not respond'),
  });
  await eventually('the member is removed', async () => (await server.delete(last)).status === 200);
  await quorumBecomes('2 of 2 voting members healthy');
  expect(Object.keys((await server.get(`${records}/gantry-store`)).body.data)).toHaveLength(2);

  await members[1]!.kill();
  await quorumBecomes("run 'gantry server --recover-quorum'");
});
