/** Tests resource reservations for roles with the real API server, scheduler and reservation controller. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Node, PersistentVolumeClaim, Reservation, Task } from '../../../api/kinds/resources.ts';
import type { Offer, Operation, Resource } from '../../../client/mesos/messages.ts';
import { decodeMessage, encodeMessage } from '../../../client/mesos/wire.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { reservationController } from '../../../controllers/scheduling/reservation/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { SchedulerCluster } from '../../scheduler/scheduler-cluster.ts';
import { MesosCluster, type TestScheduler, taskInfo } from '../mesos-cluster.ts';

let mesos: MesosCluster;
let scheduling: SchedulerCluster;
let runtime: ControllerRuntime;
let web: TestScheduler;

beforeEach(async () => {
  mesos = await MesosCluster.start();
  const { clock, random, client } = mesos.cluster;
  const body = { status: { volumeDirectory: '/volumes' } };
  await client.patch(Node, { name: 'n1' }, { type: 'merge', body }, { subresource: 'status' });
  scheduling = new SchedulerCluster(mesos.cluster);
  scheduling.startScheduler();
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  void runtime.add(reservationController).start();
  await mesos.cluster.until(() => runtime.hasSynced);
  web = await mesos.scheduler({ role: 'web' });
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  for (const service of [mesos.master]) await mesos.kill(service);
  await scheduling.close();
});

const scalar = (name: string, value: number, more: Partial<Resource> = {}): Resource => ({
  name,
  type: 'SCALAR',
  scalar: { value },
  ...more,
});
const forWeb = { role: 'web', reservation: {} };
const data = { persistence: { id: 'data' }, volume: { container_path: 'data', mode: 'RW' as const } };
const reservedResources = [scalar('cpus', 1, forWeb), scalar('mem', 64, forWeb), scalar('disk', 100, forWeb)];
const volume = scalar('disk', 100, { ...forWeb, disk: data });
const operation = {
  reserve: (resources: Resource[]): Operation => ({ type: 'RESERVE', reserve: { resources } }),
  unreserve: (resources: Resource[]): Operation => ({ type: 'UNRESERVE', unreserve: { resources } }),
  create: (...volumes: Resource[]): Operation => ({ type: 'CREATE', create: { volumes } }),
  destroy: (...volumes: Resource[]): Operation => ({ type: 'DESTROY', destroy: { volumes } }),
};
const accept = (scheduler: TestScheduler, offer: Offer, ...operations: Operation[]) =>
  scheduler.call('ACCEPT', { offer_ids: [offer.id], operations, filters: { refuse_seconds: 0 } });
const reservedIn = ({ resources = [] }: Offer) => resources.filter(({ role }) => role !== '*');

/** Declines offers until one satisfies `holds`, and returns that offer. */
async function offerWith(scheduler: TestScheduler, holds: (offer: Offer) => boolean): Promise<Offer> {
  for (;;) {
    const offer = await scheduler.offer();
    if (holds(offer)) return offer;
    await scheduler.call('DECLINE', { offer_ids: [offer.id], filters: { refuse_seconds: 0 } });
  }
}

const withReserved = (scheduler: TestScheduler, count: number) =>
  offerWith(scheduler, (offer) => reservedIn(offer).length === count);
const withVolume = (scheduler: TestScheduler) =>
  offerWith(scheduler, (offer) => reservedIn(offer).some(({ disk }) => disk?.persistence));

describe('a framework that reserves resources', () => {
  it('is offered its reserved resources, and other roles are not', async () => {
    await accept(web, await web.offer(), operation.reserve(reservedResources));
    const offer = await withReserved(web, 3);
    expect(reservedIn(offer)).toEqual(reservedResources);
    expect(offer.resources).toContainEqual(expect.objectContaining({ name: 'cpus', scalar: { value: 3 } }));
    const other = await mesos.scheduler({ name: 'other', role: 'db' });
    await web.call('DECLINE', { offer_ids: [offer.id], filters: { refuse_seconds: 3600 } });
    const free = await other.offer();
    expect(reservedIn(free)).toEqual([]);
    expect(free.resources).toContainEqual(expect.objectContaining({ name: 'cpus', scalar: { value: 3 } }));
  });

  it('runs tasks on its reservation when all unreserved CPU is in use', async () => {
    await accept(web, await web.offer(), operation.reserve(reservedResources));
    const rest = await withReserved(web, 3);
    const filler = [scalar('cpus', 3), scalar('mem', 64)];
    await web.launch(rest, { task_id: { value: 'filler' }, resources: filler });
    const offer = await offerWith(web, ({ resources = [] }) =>
      resources.every(({ name, role }) => name !== 'cpus' || role === 'web'),
    );
    await web.launch(offer, { task_id: { value: 'own' }, resources: reservedResources.slice(0, 2) });
    const own = await mesos.cluster.until(async () => {
      const { items } = await mesos.cluster.client.list(Task);
      return items.find(({ metadata, spec }) => metadata.name === 'fw-own' && spec.nodeName === 'n1');
    });
    expect(own.spec.unit).toMatch(/^mesos-web-n1-.*-unit-0$/);
  });

  it('can combine reserved and unreserved resources in one task', async () => {
    await accept(web, await web.offer(), operation.reserve(reservedResources));
    const resources = [scalar('cpus', 1, forWeb), scalar('cpus', 1), scalar('mem', 64, forWeb)];
    await web.launch(await withReserved(web, 3), { resources });
    await mesos.cluster.until(async () => (await scheduling.boundTasks()).some(({ spec }) => spec.unit));
    const offer = await withReserved(web, 1);
    const cpus = (offer.resources ?? []).filter(({ name }) => name === 'cpus');
    expect(cpus).toEqual([scalar('cpus', 2, { role: '*' })]);
  });

  it('can unreserve them', async () => {
    await accept(web, await web.offer(), operation.reserve(reservedResources));
    await accept(web, await withReserved(web, 3), operation.unreserve(reservedResources.slice(0, 1)));
    await accept(web, await withReserved(web, 2), operation.unreserve(reservedResources.slice(1)));
    const offer = await withReserved(web, 0);
    expect(offer.resources).toContainEqual(expect.objectContaining({ name: 'cpus', scalar: { value: 4 } }));
    expect((await mesos.cluster.client.list(Reservation)).items).toEqual([]);
  });

  it('can reserve, create a volume and launch a task in one ACCEPT call', async () => {
    const offer = await web.offer();
    const info = taskInfo(offer, { resources: [...reservedResources.slice(0, 2), volume] });
    const launch: Operation = { type: 'LAUNCH', launch: { task_infos: [info] } };
    await accept(web, offer, operation.reserve(reservedResources), operation.create(volume), launch);
    const task = await mesos.cluster.until(async () => {
      const { items } = await mesos.cluster.client.list(Task);
      return items.find(({ metadata, spec }) => metadata.name === 'fw-t1' && spec.nodeName === 'n1');
    });
    expect(Object.values(task.spec.claimPaths ?? {})).toHaveLength(1);
  });

  it('keeps its volumes until it destroys them', async () => {
    await accept(web, await web.offer(), operation.reserve(reservedResources), operation.create(volume));
    const offer = await withVolume(web);
    expect(reservedIn(offer)).toContainEqual(volume);
    const claims = async () => (await mesos.cluster.client.list(PersistentVolumeClaim)).items;
    expect(await claims()).toMatchObject([{ spec: { resources: { requests: { storage: '100Mi' } } } }]);
    await accept(web, offer, operation.destroy(volume));
    expect(reservedIn(await withReserved(web, 3))).toEqual(reservedResources);
    await mesos.cluster.until(async () =>
      (await claims()).every(({ metadata }) => metadata.deletionTimestamp),
    );
  });

  it('keeps its reservations and volumes after a master failover', async () => {
    await accept(web, await web.offer(), operation.reserve(reservedResources), operation.create(volume));
    await withVolume(web);
    await mesos.kill(mesos.master);
    const next = await mesos.addMaster();
    const again = await mesos.scheduler({ id: { value: web.id }, role: 'web' }, next);
    expect(reservedIn(await again.offer())).toContainEqual(volume);
  });
});

const labels = { labels: [{ key: 'for', value: 'me' }] };

it.each<[string, Operation]>([
  ['of another role', operation.reserve([scalar('cpus', 1, { role: 'db', reservation: {} })])],
  ['without a role', operation.reserve([scalar('cpus', 1)])],
  ['of more than was offered', operation.reserve([scalar('cpus', 9, forWeb)])],
  ['of nothing', operation.reserve([])],
  ['of ports', operation.reserve([{ name: 'ports', type: 'RANGES', ranges: { range: [] }, ...forWeb }])],
  ['that was never made', operation.unreserve([scalar('cpus', 1, { role: 'web', reservation: { labels } })])],
  ['with a volume on free disk', operation.create(scalar('disk', 100, { disk: data }))],
])('a reservation %s has no effect, and later operations on the offer still run', async (_, wrong) => {
  const offer = await web.offer();
  const launch: Operation = { type: 'LAUNCH', launch: { task_infos: [taskInfo(offer)] } };
  await accept(web, offer, wrong, launch);
  await mesos.cluster.until(async () => (await scheduling.boundTasks()).length === 1);
  expect((await mesos.cluster.client.list(Reservation)).items).toEqual([]);
});

describe('an operator', () => {
  const ask = async (type: string, part: object) => {
    const body = Buffer.from(JSON.stringify({ type, [type.toLowerCase()]: part }));
    const headers = { 'content-type': 'application/json' };
    const answer = await mesos.master.handle({ method: 'POST', path: '/api/v1', headers, body });
    return [answer.status, String(answer.body ?? '')];
  };
  const agent_id = { value: 'n1' };

  it('reserves resources for a role and creates volumes', async () => {
    const answered = <T>(work: Promise<T>) => {
      let answer: T | undefined;
      void work.then((given) => (answer = given));
      return mesos.cluster.until(() => answer);
    };
    expect(await answered(ask('RESERVE_RESOURCES', { agent_id, resources: reservedResources }))).toEqual([
      202,
      '',
    ]);
    expect(await answered(ask('CREATE_VOLUMES', { agent_id, volumes: [volume] }))).toEqual([202, '']);
    expect(reservedIn(await withVolume(web))).toContainEqual(volume);
    const { body } = await mesos.master.handle({
      method: 'GET',
      path: '/slaves',
      headers: {},
      body: Buffer.of(),
    });
    expect(JSON.parse(String(body)).slaves).toMatchObject([
      { reserved_resources: { web: { cpus: 1, mem: 64 } }, unreserved_resources: { cpus: 3 } },
    ]);
    expect(await answered(ask('DESTROY_VOLUMES', { agent_id, volumes: [volume] }))).toEqual([202, '']);
    expect(await answered(ask('UNRESERVE_RESOURCES', { agent_id, resources: reservedResources }))).toEqual([
      202,
      '',
    ]);
    expect((await mesos.cluster.client.list(Reservation)).items).toEqual([]);
  });

  it('gets a specific error for an invalid reservation', async () => {
    expect(
      await ask('RESERVE_RESOURCES', { agent_id: { value: 'n9' }, resources: reservedResources }),
    ).toEqual([400, 'No agent found with specified ID "n9"']);
    expect(await ask('RESERVE_RESOURCES', { agent_id, resources: [scalar('cpus', 1)] })).toEqual([
      400,
      'Resource cpus:1 is not dynamically reserved',
    ]);
    const much = [scalar('cpus', 5, forWeb)];
    expect(await ask('RESERVE_RESOURCES', { agent_id, resources: much })).toMatchObject([
      409,
      expect.stringMatching(/^Invalid RESERVE operation: uses more resources cpus:5 than available cpus:4/),
    ]);
  });
});

describe('an operation with an id', () => {
  const named = (value: string, one: Operation): Operation => ({ ...one, id: { value } });
  const told = ({ events }: TestScheduler) =>
    events.flatMap((event) =>
      event.type === 'UPDATE_OPERATION_STATUS' ? [event.update_operation_status.status] : [],
    );
  const next = async (scheduler: TestScheduler) => {
    const status = await mesos.cluster.until(() => told(scheduler)[0]);
    scheduler.events.length = 0;
    const event = { type: 'UPDATE_OPERATION_STATUS', update_operation_status: { status } };
    const bytes = encodeMessage('scheduler.Event', 'application/x-protobuf', event);
    expect(decodeMessage('scheduler.Event', 'application/x-protobuf', bytes)).toEqual(event);
    return status;
  };

  it('has its OPERATION_FINISHED update resent until it is acknowledged, even after a scheduler failover', async () => {
    await accept(web, await web.offer(), named('keep', operation.reserve(reservedResources)));
    const status = await next(web);
    const { uuid, ...rest } = status;
    const operation_id = { value: 'keep' };
    const agent_id = { value: 'n1' };
    expect(rest).toEqual({
      operation_id,
      agent_id,
      state: 'OPERATION_FINISHED',
      converted_resources: reservedResources,
    });
    await web.call('ACKNOWLEDGE_OPERATION_STATUS', { agent_id, operation_id, uuid: 'AAAA' });
    expect(await next(web)).toEqual(status);
    const second = await mesos.scheduler({ role: 'web', id: { value: web.id } });
    expect(await next(second)).toEqual(status);
    await second.call('RECONCILE_OPERATIONS');
    expect(await next(second)).toEqual(rest);
    await second.call('ACKNOWLEDGE_OPERATION_STATUS', { agent_id, operation_id, uuid: uuid?.value });
    await second.call('RECONCILE_OPERATIONS', { operations: [{ operation_id }] });
    expect(await next(second)).toEqual({ operation_id, state: 'OPERATION_UNKNOWN' });
  });

  it('gets OPERATION_ERROR if it is invalid, which needs no acknowledgement', async () => {
    const offer = await web.offer();
    await accept(web, offer, named('much', operation.reserve([scalar('cpus', 100, forWeb)])));
    const wrong = { operation_id: { value: 'much' }, state: 'OPERATION_ERROR' };
    expect(await next(web)).toEqual({ ...wrong, message: expect.stringMatching(/^Invalid RESERVE/) });
    await accept(web, offer, named('much', operation.reserve(reservedResources)));
    expect(await next(web)).toEqual({ ...wrong, message: expect.stringMatching(/invalid offers/) });
  });

  it('gets OPERATION_FAILED if its reservation is never fulfilled', async () => {
    await runtime.stop({ graceMs: 0 });
    await accept(web, await web.offer(), named('keep', operation.reserve(reservedResources)));
    expect(await next(web)).toMatchObject({ state: 'OPERATION_FAILED', uuid: {} });
  });
});
