/**
 * Tests the Mesos maintenance workflow: the operator's schedule, the events that frameworks receive, and the
 * effect on nodes and tasks.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Node, Task } from '../../../api/kinds/resources.ts';
import { MesosCluster, type TestScheduler } from '../mesos-cluster.ts';

let mesos: MesosCluster;
let scheduler: TestScheduler;

beforeEach(async () => {
  mesos = await MesosCluster.start();
  scheduler = await mesos.scheduler();
});
afterEach(() => mesos.stop());

const machines = [{ hostname: 'N1', ip: '10.0.0.1' }];
const unavailability = { start: { nanoseconds: 1.9e18 }, duration: { nanoseconds: 3.6e12 } };
const windows = [{ machine_ids: machines, unavailability }];

/**
 * Sends an operator call. Returns the response's payload for HTTP 200, and otherwise the status and body as
 * text.
 */
async function call(type: string, part: object = {}): Promise<unknown> {
  const name = type.toLowerCase();
  const { status, body = '' } = await mesos.master.handle({
    method: 'POST',
    path: '/api/v1',
    headers: { 'content-type': 'application/json' },
    body: Buffer.from(JSON.stringify({ type, [name]: part })),
  });
  return status === 200 ? JSON.parse(String(body))[name] : `${status} ${body}`.trim();
}

const plan = (given: object[]) => call('UPDATE_MAINTENANCE_SCHEDULE', { schedule: { windows: given } });
const waitForEvent = (type: string) =>
  mesos.cluster.until(() => scheduler.events.find((event) => event.type === type));

it("offers include the machine's scheduled unavailability, even after a master failover", async () => {
  const before = await scheduler.offer();
  expect(await plan(windows)).toBe('202');
  expect(await waitForEvent('RESCIND')).toMatchObject({ rescind: { offer_id: before.id } });
  expect(await scheduler.offer()).toMatchObject({ unavailability });
  await mesos.kill(mesos.master);
  await mesos.addMaster();
  expect(await (await mesos.scheduler()).offer()).toMatchObject({ unavailability });
  expect(await call('GET_MAINTENANCE_SCHEDULE')).toEqual({ schedule: { windows } });
});

it('a framework with tasks on the machine gets an inverse offer, the operator sees its response, and a schedule change rescinds it', async () => {
  await scheduler.launch(await scheduler.offer());
  await plan(windows);
  const event = await waitForEvent('INVERSE_OFFERS');
  const [asked] = event.type === 'INVERSE_OFFERS' ? event.inverse_offers.inverse_offers : [];
  expect(asked).toMatchObject({ agent_id: { value: 'n1' }, unavailability });
  scheduler.events.length = 0;
  await scheduler.call('DECLINE_INVERSE_OFFERS', { inverse_offer_ids: [asked?.id] });
  await waitForEvent('INVERSE_OFFERS');
  const statuses = [{ status: 'DECLINE', framework_id: { value: scheduler.id } }];
  expect(await call('GET_MAINTENANCE_STATUS')).toMatchObject({
    status: { draining_machines: [{ id: machines[0], statuses }] },
  });
  await plan([]);
  await waitForEvent('RESCIND_INVERSE_OFFER');
});

it("starting maintenance deletes a machine's framework tasks, and stopping it resumes offers", async () => {
  const { client } = mesos.cluster;
  await scheduler.launch(await scheduler.offer());
  await mesos.cluster.until(async () => (await client.list(Task)).items[0]?.spec.nodeName);
  expect(await call('START_MAINTENANCE', { machines })).toMatch(/^400 .*not part of a maintenance schedule/);
  await plan(windows);
  expect(await call('STOP_MAINTENANCE', { machines })).toMatch(/^400 .*not in DOWN mode/);
  expect(await call('START_MAINTENANCE', { machines })).toBe('202');
  expect((await client.list(Task)).items[0]?.metadata.deletionTimestamp).toBeDefined();
  expect((await client.get(Node, { name: 'n1' })).spec.unschedulable).toBe(true);
  expect(await plan([])).toMatch(/^400 .*cannot be removed/);
  await plan(windows);
  expect(await call('GET_MAINTENANCE_STATUS')).toEqual({
    status: { draining_machines: [], down_machines: machines },
  });
  expect(await call('STOP_MAINTENANCE', { machines })).toBe('202');
  expect(await call('GET_MAINTENANCE_SCHEDULE')).toEqual({ schedule: { windows: [] } });
  scheduler.events.length = 0;
  expect((await scheduler.offer()).unavailability).toBeUndefined();
});

it('an invalid schedule is rejected and changes nothing', async () => {
  const wrong: [object, RegExp][] = [
    [{ machine_ids: machines, unavailability }, /more than once/],
    [{ machine_ids: [{ hostname: 'n9' }], unavailability }, /No agent matches the machine/],
    [{ machine_ids: [{}], unavailability }, /are empty/],
    [{ unavailability }, /is empty/],
    [{ machine_ids: machines }, /unavailability/],
  ];
  for (const [window, words] of wrong) expect(await plan([...windows, window])).toMatch(words);
  expect(await call('GET_MAINTENANCE_SCHEDULE')).toEqual({ schedule: { windows: [] } });
});
