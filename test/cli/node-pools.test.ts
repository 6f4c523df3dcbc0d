import { afterAll, beforeAll, expect, it } from 'vitest';
import { NodePool, Reservation } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const retryTime = '2030-01-01T00:05:00Z';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
  const { client } = line.cluster;
  const command = ['our-cloud'];
  const template = { cpu: '4', memory: '8Gi' };
  await client.create(NodePool, {
    metadata: { name: 'big' },
    spec: { min: 1, max: 3, template, provision: { command }, release: { command } },
  });
  const body = { status: { nodes: 0, ready: 0, wanted: 2, reason: 'two tasks wait', retryTime } };
  await client.patch(NodePool, { name: 'big' }, { type: 'merge', body }, { subresource: 'status' });
});
afterAll(() => line.stop());

it.each(['nodepool/big', 'nodepool big'])('why %s shows the desired number of nodes', async (words) => {
  expect(await line.gantry(`why ${words}`)).toEqual({
    code: 0,
    out: expect.stringContaining('node pool big has 0 of 2 desired nodes\nlast change: two tasks wait\n'),
    err: '',
  });
});

it('scale sets the minimum size of a node pool', async () => {
  expect((await line.gantry('scale nodepool/big --replicas 2')).out).toBe('nodepool/big scaled\n');
  expect((await line.cluster.client.get(NodePool, { name: 'big' })).spec.min).toBe(2);
  expect((await line.gantry('scale nodepool/big --replicas 4')).err).toContain(
    'spec.min: Invalid value: 4: must be less than or equal to spec.max (3)',
  );
});

it('the desired size of a pool is at least spec.min, even when the scheduler requests no nodes', async () => {
  const patch = (body: Record<string, unknown>, options = {}) =>
    line.cluster.client.patch(NodePool, { name: 'big' }, { type: 'merge', body }, options);
  await patch({ spec: { min: 2 } });
  await patch({ status: { wanted: 0 } }, { subresource: 'status' });
  expect((await line.gantry('why nodepool/big')).out).toContain('has 0 of 2 desired nodes');
  expect((await line.gantry('describe nodepool big')).out).toContain('0 of 2 desired');
  expect((await line.gantry('get nodepools')).out).toMatch(/^big +0 +0 +0 +2 +2 +3 /m);
});

it('describe shows the time of the next provider retry', async () => {
  expect((await line.gantry('describe nodepool big')).out).toMatch(/^Next retry: +2030-01-01T00:05:00Z$/m);
});

it('why shows the state of a reservation and when it would fit', async () => {
  const { client } = line.cluster;
  const metadata = { namespace: 'default', name: 'night' };
  const made = await client.create(Reservation, { metadata, spec: { count: 4, resources: { cpu: '4' } } });
  const conditions = [
    { type: 'Accepted', status: 'False' as const, reason: 'NoRoom', message: 'it is taken' },
  ];
  const status = { placed: 1, tasks: 0, earliest: retryTime, conditions };
  await client.updateStatus(Reservation, { ...made, status });
  expect((await line.gantry('why reservation/night')).out.split('\n').slice(3, 6)).toEqual([
    'reservation default/night is NoRoom: it is taken',
    '  1 of 4 placeholder tasks (which hold the reserved capacity) are placed; tasks using the reservation: 0',
    `  the earliest time at which all placeholder tasks could be placed is ${retryTime}`,
  ]);
});
