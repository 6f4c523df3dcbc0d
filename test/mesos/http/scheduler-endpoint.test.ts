import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../../client/client.ts';
import { RecordReader } from '../../../client/mesos/record-io.ts';
import { decodeMessage, encodeMessage } from '../../../client/mesos/wire.ts';
import type { MesosRequest, ResponseStream } from '../../../mesos/http/response.ts';
import { MesosCluster, type TestScheduler } from '../mesos-cluster.ts';

const path = '/api/v1/scheduler';
const json = { 'content-type': 'application/json' };
const info = { user: 'me', name: 'other' };
const subscribe = { type: 'SUBSCRIBE', subscribe: { framework_info: info } };

describe('the scheduler API', () => {
  let mesos: MesosCluster;
  let scheduler: TestScheduler;
  beforeAll(async () => {
    mesos = await MesosCluster.start();
    scheduler = await mesos.scheduler();
  });
  afterAll(() => mesos.stop());

  const ask = (body: object | string, headers: Record<string, string> = json, method = 'POST') =>
    mesos.master.handle({
      method,
      path,
      headers,
      body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
    });

  it.each([
    ['another method', 405, () => ask('', json, 'GET')],
    ['no media type', 400, () => ask(subscribe, {})],
    ['another media type', 415, () => ask(subscribe, { 'content-type': 'text/plain' })],
    ['no JSON', 400, () => ask('{"type":')],
    ['JSON of another form', 400, () => ask('{"type":"SUBSCRIBE","subscribe":[]}')],
    ['no type', 400, () => ask({ framework_id: { value: 'x' } })],
    ['no framework', 400, () => ask({ type: 'REVIVE' })],
    ['an unsupported Accept header', 406, () => ask(subscribe, { ...json, accept: 'text/html' })],
    ['a mismatched framework ID', 400, () => ask({ ...subscribe, framework_id: { value: 'x' } })],
    ['a stream ID on SUBSCRIBE', 400, () => ask(subscribe, { ...json, 'mesos-stream-id': 'x' })],
    ['an unknown framework', 400, () => ask({ framework_id: { value: 'x' }, type: 'REVIVE' })],
  ])('rejects a request with %s (HTTP %i)', async (_what, status, asked) => {
    const answer = await asked();
    expect(answer.status).toBe(status);
    expect(answer.body).toMatch(/\w/);
  });

  it("accepts calls only with the subscription's Mesos-Stream-Id", async () => {
    const revive = { framework_id: { value: scheduler.id }, type: 'REVIVE' };
    expect(await ask(revive)).toMatchObject({
      status: 400,
      body: expect.stringContaining('Mesos-Stream-Id'),
    });
    expect(await ask(revive, { ...json, 'mesos-stream-id': 'x' })).toMatchObject({
      status: 400,
      body: expect.stringContaining("didn't match the stream ID"),
    });
    expect(await ask(revive, { ...json, 'mesos-stream-id': scheduler.streamId })).toEqual({ status: 202 });
  });

  it('responds in protobuf to a protobuf client', async () => {
    const type = 'application/x-protobuf';
    const answer = await mesos.master.handle({
      method: 'POST',
      path,
      headers: { 'content-type': type, accept: type },
      body: encodeMessage('scheduler.Call', type, subscribe),
    });
    expect(answer).toMatchObject({ status: 200, headers: { 'content-type': type } });
    const events: unknown[] = [];
    const reader = new RecordReader();
    (answer.body as ResponseStream).connect({
      write: (chunk) => {
        for (const record of reader.read(chunk)) events.push(decodeMessage('scheduler.Event', type, record));
      },
      end: () => {},
      onClose: () => {},
    });
    expect(await mesos.cluster.until(() => events[0])).toMatchObject({
      type: 'SUBSCRIBED',
      subscribed: { framework_id: { value: expect.any(String) }, heartbeat_interval_seconds: 15 },
    });
  });

  it('is served by the leader, and standbys redirect to it', async () => {
    const standby = await mesos.addMaster();
    const answer = await standby.handle({ method: 'POST', path, headers: json, body: Buffer.alloc(0) });
    expect(answer).toMatchObject({ status: 307, headers: { location: `//m1:5050${path}` } });
    const redirect = { method: 'GET', path: '/master/redirect', headers: {}, body: Buffer.alloc(0) };
    for (const service of [standby, mesos.master])
      expect(await service.handle(redirect)).toMatchObject({
        status: 307,
        headers: { location: '//m1:5050' },
      });
  });

  it('returns 404 for an unknown path', async () => {
    const nothing = { method: 'GET', path: '/nothing', headers: {}, body: Buffer.alloc(0) };
    expect((await mesos.master.handle(nothing)).status).toBe(404);
  });
});

describe('a starting master', () => {
  const get = (at: string) => ({ method: 'GET', path: at, headers: {}, body: Buffer.alloc(0) });
  let mesos: MesosCluster;
  beforeAll(async () => {
    mesos = await MesosCluster.start();
  });
  afterAll(() => mesos.stop());

  it('does not redirect to a previous leader at its own address', async () => {
    const next = mesos.startMaster(undefined, { address: { hostname: 'm1', port: 5050 } });
    // Once a master that started later has read the lease, `next` has read it too.
    const elsewhere = await mesos.addMaster();
    expect(await elsewhere.handle(get('/redirect'))).toMatchObject({ status: 307 });
    expect(await next.handle(get('/redirect'))).toMatchObject({ status: 503 });
    expect(await next.handle(get('/health'))).toMatchObject({ status: 503 });
    await mesos.kill(next);
    await mesos.kill(elsewhere);
  });

  it('becomes healthy and accepts schedulers only after its caches have synced', async () => {
    await mesos.kill(mesos.master);
    const { client } = mesos.cluster;
    let answerLists = (): void => {};
    const answered = new Promise<void>((resolve) => {
      answerLists = resolve;
    });
    const list: Client['list'] = (...args) => answered.then(() => client.list(...args));
    const slow = new Proxy(client, {
      get: (target, name) => (name === 'list' ? list : Reflect.get(target, name).bind(target)),
    });
    const master = mesos.startMaster(slow);
    const status = async (request: MesosRequest) => (await master.handle(request)).status;
    const call = { method: 'POST', path, headers: json, body: Buffer.from(JSON.stringify(subscribe)) };
    const leads = async () => (await master.handle(call)).body === 'Master has not finished recovery';
    await mesos.cluster.until(leads);
    expect(await status(get('/health'))).toBe(503);
    answerLists();
    await mesos.cluster.until(async () => (await status(get('/health'))) === 200);
    expect(await status(call)).toBe(200);
  });
});
