// @module-tag ci
/** `gantry volume move`, and the commands that move volumes off a node. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Job, Node, PersistentVolume, VolumeMove } from '../../../api/kinds/resources.ts';
import { nodeOfVolume } from '../../../api/kinds/storage/volume-names.ts';
import { MoveCluster } from '../../controllers/storage/volumes/move/move-cluster.ts';

let world: MoveCluster;
beforeEach(async () => {
  world = await MoveCluster.start();
  await world.run('db', ['data']);
});
afterEach(() => world.stop());

const gantry = (words: string) => world.line.gantry(words);
const places = async () => (await world.volumes()).map(nodeOfVolume);

it('volume move reports the downtime, and deletes its VolumeMove', async () => {
  const { out } = await gantry('volume move data --to n3');
  expect(out).toMatch(/^persistentvolumeclaim\/data moved to node n3; downtime [\d.]+s; took \d+s\n$/);
  expect((await world.client.list(VolumeMove)).items).toEqual([]);
  expect(await gantry('volume move data --to n9')).toMatchObject({
    code: 1,
    err: expect.stringContaining('was not moved: node "n9" not found'),
  });
  await world.expectSettledOn('n3');
});

it('plan drain shows the bytes and the downtime, and changes nothing', async () => {
  const { code, out } = await gantry('plan drain n1');
  expect(out).toMatch(
    /claim default\/data \(1024Mi\) can move to node n\d: about 18s of copying, then about 5s/,
  );
  expect([code, await places()]).toEqual([0, ['n1']]);
});

it('a drain of two nodes moves a volume once, with its task', async () => {
  const { code, out, err } = await gantry('drain n1 n2');
  expect(err).toContain('can move to node n3');
  expect(out).toContain('claim default/data moved to node n3; downtime');
  expect([code, out.includes('evicted')]).toEqual([0, false]);
  await world.expectSettledOn('n3');
});

it.each([
  ['--keep-volumes is given', '--keep-volumes', 'fits on no other node', async () => {}],
  ['no node can take it', '', 'cannot move: task db-0-0 fits on no other node', () => gantry('cordon n2 n3')],
  ['the copy fails', '', 'did not move: the copy task', async () => (world.senderEnd = 'Failed')],
  ['the deadline passes', '--deadline 10s', 'did not move', async () => (world.isCopied = false)],
])('a drain succeeds and leaves the volume if %s', async (_what, flags, message, prepare) => {
  await prepare();
  const { code, err } = await gantry(`drain n1 ${flags}`.trim());
  expect([code, err]).toEqual([0, expect.stringContaining(message)]);
  await gantry('uncordon n1');
  await world.expectSettledOn('n1');
});

it('a second drain waits for the move that the first one started', async () => {
  world.isCopied = false;
  expect((await gantry('drain n1 --timeout 5s')).err).toContain('default/data had not finished moving');
  world.isCopied = true;
  expect((await gantry('drain n1')).code).toBe(0);
  expect((await world.client.list(VolumeMove)).items.map(({ status }) => status.phase)).toEqual([
    'Succeeded',
  ]);
});

it('a volume that no task uses stays in a drain, and moves when its node is removed', async () => {
  await world.client.delete(Job, { namespace: 'default', name: 'db' });
  await world.line.cluster.endTasks();
  await gantry('drain n1');
  expect(await places()).toEqual(['n1']);
  const { code, err } = await gantry('remove n1');
  expect([code, err.includes('stays on the removed machine')]).toEqual([0, false]);
  expect(await places()).toEqual([expect.stringMatching(/n[23]/)]);
});

it.each([
  ['no node can take its volume', 'cannot move: task db-0-0', true, () => gantry('cordon n2 n3')],
  ['the copy fails', 'did not move: the copy task', false, async () => (world.senderEnd = 'Failed')],
])(
  'remove keeps the node if %s, unless --keep-volumes is given',
  async (_what, cause, isInteractive, prepare) => {
    await prepare();
    const { code, out, err } = await world.line.gantry('remove n1', { isInteractive });
    expect([code, out.includes('evicted'), err]).toEqual([1, false, expect.stringContaining(cause)]);
    expect(err).toMatch(/n1 was not removed .* claim default\/data did not move.* pass --keep-volumes/);
    await gantry('uncordon n1');
    await world.expectSettledOn('n1');
    expect(await gantry('remove n1 --keep-volumes')).toMatchObject({
      code: 0,
      err: expect.stringContaining('stays on the removed machine'),
    });
  },
);

it('remove keeps a node and its task if the node becomes unreachable before its volume has moved', async () => {
  world.isCopied = false;
  const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
  let failure: Promise<unknown> | undefined;
  const onOut = (): void => {
    failure ??= world.client.patch(Node, { name: 'n1' }, { type: 'merge', body }, { subresource: 'status' });
  };
  const { code, out, err } = await world.line.gantry('remove n1', { onOut });
  await failure;
  expect([code, out.includes('evicted'), await places()]).toEqual([1, false, expect.arrayContaining(['n1'])]);
  expect(err).toMatch(/n1 was not removed .* became unreachable .*default\/data.* pass --keep-volumes/);
  expect((await gantry('remove n1 --keep-volumes')).code).toBe(0);
});

it('remove refuses a node with a volume that an administrator created, but only at a terminal', async () => {
  const [{ metadata }] = (await world.volumes()) as [PersistentVolume];
  const body = { metadata: { annotations: { 'pv.kubernetes.io/provisioned-by': null } } };
  await world.client.patch(PersistentVolume, metadata, { type: 'merge', body });
  expect(await world.line.gantry('remove n1', { isInteractive: true })).toMatchObject({
    code: 1,
    out: '',
    err: expect.stringContaining('claim default/data has a volume that the provisioner'),
  });
  expect(await gantry('remove n1')).toMatchObject({
    code: 0,
    err: expect.stringContaining('stays on the removed machine'),
  });
});
