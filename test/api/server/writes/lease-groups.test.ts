/** How many store transactions the nodes' Lease renewals take. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { VirtualClock } from '../../../../lib/clock.ts';
import { nextTurn } from '../../../../lib/in-turns.ts';
import { nodeUser, TestServer } from '../test-server.ts';

const leases = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';

async function start(count: number) {
  const clock = new VirtualClock(1_700_000_000_000);
  const server = await TestServer.start({ clock, batchWrites: true });
  onTestFinished(() => server.close());
  const nodes = Array.from({ length: count }, (_, at) => `n${at}`);
  for (const path of ['/api/v1/nodes', leases])
    for (const name of nodes) expect((await server.post(path, { metadata: { name } })).status).toBe(201);
  const transact = vi.spyOn(server.store, 'transact');
  const commits = () =>
    transact.mock.calls.filter(([{ operations }]) =>
      operations.some(({ key }) => key.includes('kube-node-lease/')),
    ).length;
  const renew = async (name: string, { by = name, resourceVersion = '' } = {}) => {
    const lease = { metadata: { name, resourceVersion }, spec: { holderIdentity: name } };
    return (await server.put(`${leases}/${name}`, lease, { user: nodeUser(by) })).status;
  };
  return { clock, nodes, commits, renew };
}

it('a second of renewals in a large cluster takes five transactions', async () => {
  const { clock, nodes, commits, renew } = await start(125);
  const statuses = [];
  for (const name of nodes) {
    statuses.push(renew(name));
    await nextTurn();
    await clock.advance(8);
  }
  expect(new Set(await Promise.all(statuses))).toEqual(new Set([200]));
  expect(commits()).toBe(5);
});

it('a full group does not wait, and each of its renewals has its own outcome', async () => {
  const { nodes, renew } = await start(101);
  const refused = [renew('n0', { by: 'n1' }), renew('n1', { resourceVersion: '1' })];
  const statuses = await Promise.all([...refused, ...nodes.slice(2).map((name) => renew(name))]);
  expect(statuses).toEqual([403, 409, ...Array(99).fill(200)]);
});

it('a renewal in a small cluster does not wait', async () => {
  expect(await (await start(100)).renew('n0')).toBe(200);
});
