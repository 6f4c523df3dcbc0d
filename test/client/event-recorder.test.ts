import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ConfigMap, Event } from '../../api/kinds/resources.ts';
import { ApiError, causeIf } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { EventRecorder } from '../../client/event-recorder.ts';
import { FaultyClient, settle, until } from '../../client/testing/index.ts';
import type { VirtualClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { patience } from '../kit/eventually.ts';
import { clusters, type TestCluster } from './clusters.ts';

const namespace = 'default';
const made = { type: 'Normal', reason: 'Made', message: 'made it' } as const;

describe.each(clusters)('an event recorder on $name', ({ make }) => {
  let cluster: TestCluster;
  let clock: VirtualClock;
  let client: Client;
  let faulty: FaultyClient;
  let recorder: EventRecorder;
  let object: ConfigMap;

  const recorderOver = (through: Client): EventRecorder =>
    new EventRecorder({ logger: silentLogger, client: through, component: 'tester', clock }).start();

  beforeEach(async () => {
    cluster = await make();
    ({ client, clock } = cluster);
    object = await client.create(ConfigMap, { metadata: { namespace, name: 'thing' } });
    faulty = new FaultyClient(client);
    recorder = recorderOver(faulty.client);
  });

  afterEach(async () => {
    const stopped = recorder.stop();
    await clock.advance(2_000);
    await stopped;
    await cluster.stop();
  });

  const events = async (): Promise<Event[]> => (await client.list(Event, { namespace })).items;

  test('writes an event that kubectl describe can find', async () => {
    recorder.record(object, made);
    await settle(clock, [recorder]);
    const [event] = await events();
    expect(event).toMatchObject({
      involvedObject: { kind: 'ConfigMap', namespace, name: 'thing', uid: object.metadata.uid },
      ...made,
      source: { component: 'tester' },
      count: 1,
    });
    expect(event!.metadata.name).toMatch(/^thing\.[0-9a-f]{16}$/);
  });

  test('writes an event about a task as an event about its Pod', async () => {
    recorder.record({ ...object, apiVersion: 'gantry.dev/v1', kind: 'Task' }, made);
    await settle(clock, [recorder]);
    expect(await events()).toMatchObject([{ involvedObject: { apiVersion: 'v1', kind: 'Pod' } }]);
  });

  test('increments the count of a repeated event instead of creating another', async () => {
    for (let i = 0; i < 5; i++) {
      recorder.record(object, made);
      await clock.advance(5_000);
    }
    recorder.record(object, { ...made, message: 'something else' });
    await settle(clock, [recorder]);
    const all = await events();
    expect(all.map(({ count }) => count).sort()).toEqual([1, 5]);
    const counted = all.find(({ count }) => count === 5)!;
    expect(Date.parse(counted.lastTimestamp!) - Date.parse(counted.firstTimestamp!)).toBe(20_000);
  });

  test('collapses a burst into few writes', async () => {
    for (let i = 0; i < 20; i++) recorder.record(object, made);
    await settle(clock, [recorder]);
    expect((await events()).map(({ count }) => count)).toEqual([20]);
    expect(faulty.calls.length).toBeLessThanOrEqual(2);
  });

  test('batches the events of many objects, and writes them individually if one already exists', async () => {
    const named = (name: string) => ({ ...object, metadata: { ...object.metadata, name, uid: name } });
    const names = Array.from({ length: 50 }, (_, index) => `thing-${index}`);
    for (const name of names) recorder.record(named(name), made);
    await settle(clock, [recorder]);
    expect(await events()).toHaveLength(50);
    expect(faulty.calls.length).toBeLessThanOrEqual(2);
    const next = recorderOver(client);
    for (const name of ['new-1', 'thing-1', 'new-2']) next.record(named(name), made);
    await settle(clock, [next]);
    expect((await events()).map(({ count }) => count).sort()).toEqual([...Array(51).fill(1), 2]);
    await next.stop();
  });

  test('continues the count of an event that an earlier process recorded', async () => {
    recorder.record(object, made);
    recorder.record(object, made);
    await settle(clock, [recorder]);
    const next = recorderOver(client);
    next.record(object, made);
    await settle(clock, [next]);
    expect((await events()).map(({ count }) => count)).toEqual([3]);
    next.record(object, made);
    await settle(clock, [next]);
    expect((await events()).map(({ count }) => count)).toEqual([4]);
    await next.stop();
  });

  test('restarts the count when the event has expired on the server', async () => {
    recorder.record(object, made);
    await settle(clock, [recorder]);
    const [old] = await events();
    await client.delete(Event, { namespace, name: old!.metadata.name });
    recorder.record(object, made);
    await settle(clock, [recorder]);
    expect((await events()).map(({ count }) => count)).toEqual([1]);
  });

  test('combines many similar events into one and still records those of other objects', async () => {
    const other = await client.create(ConfigMap, { metadata: { namespace, name: 'quiet' } });
    for (let i = 1; i <= 20; i++) recorder.record(object, { ...made, message: `number ${i}` });
    recorder.record(other, made);
    await settle(clock, [recorder]);
    const all = await events();
    expect(all.length).toBe(11);
    const [combined] = all.filter(({ count }) => count !== 1);
    expect(combined).toMatchObject({
      message: '(combined from similar events): number 20',
      reason: 'Made',
      count: 11,
    });
  });

  test('stops combining similar events after ten minutes without any', async () => {
    for (let i = 1; i <= 12; i++) recorder.record(object, { ...made, message: `number ${i}` });
    await settle(clock, [recorder]);
    await clock.advance(600_001);
    recorder.record(object, { ...made, message: 'much later' });
    await settle(clock, [recorder]);
    expect((await events()).map(({ message }) => message)).toContain('much later');
  });

  test('rate-limits writes per object and includes the skipped events in a later count', async () => {
    const say = async (times: number): Promise<void> => {
      for (let i = 0; i < times; i++) {
        recorder.record(object, made);
        await settle(clock, [recorder]);
      }
    };
    const count = async (): Promise<number | undefined> => (await events())[0]?.count;
    await say(100);
    expect(await count()).toBe(25);
    expect([recorder.recorded, recorder.dropped]).toEqual([25, 75]);
    await clock.advance(300_000);
    await say(1);
    expect(await count()).toBe(101);
  });

  test('does not pause between batches while its queue is nearly full', async () => {
    for (let i = 0; i < 3500; i++)
      recorder.record({ ...object, metadata: { ...object.metadata, name: `thing-${i}`, uid: `${i}` } }, made);
    await expect.poll(async () => (await events()).length, patience).toBe(500);
  });

  test('drops events when its queue is full', () => {
    const idle = new EventRecorder({ logger: silentLogger, client, component: 'tester', clock });
    const named = (name: string) => ({ ...object, metadata: { ...object.metadata, name, uid: name } });
    for (let i = 0; i < 5000; i++) idle.record(named(`thing-${i}`), made);
    expect([idle.recorded, idle.dropped]).toEqual([4096, 904]);
  });

  test('still accepts events of one namespace when another has filled the queue', () => {
    const idle = new EventRecorder({ logger: silentLogger, client, component: 'tester', clock });
    for (const namespace of ['noisy', 'quiet'])
      for (let i = 0; i < 5000; i++)
        idle.record(
          { ...object, metadata: { namespace, name: `thing-${i}`, uid: `${namespace}-${i}` } },
          made,
        );
    expect(idle.recorded).toBe(4096 + 100);
  });

  test('retries while the server is unavailable and eventually drops the event', async () => {
    faulty.inject({ fault: 'unavailable', times: 3 });
    recorder.record(object, made);
    await until(clock, async () => (await events()).length === 1);
    faulty.inject({ fault: 'unavailable', times: 1_000 });
    recorder.record(object, { ...made, reason: 'Lost' });
    await clock.advance(300_000);
    expect(recorder.dropped).toBe(1);
    const attempts = faulty.calls.length;
    await clock.advance(30_000);
    expect(faulty.calls).toHaveLength(attempts);
    expect(recorder).toMatchObject({ idle: true, dropped: 1 });
  });

  test('does not duplicate an event when the response to the first write is lost', async () => {
    faulty.inject({ verb: 'create', fault: 'lostAnswer' });
    recorder.record(object, made);
    await clock.advance(5_000);
    expect(await events()).toHaveLength(1);
  });

  test('warns about a refused event unless its namespace is being deleted', async () => {
    const causes = causeIf('metadata.namespace', 'is being terminated', 'NamespaceTerminating');
    const refusals = [
      new ApiError('Forbidden', 'terminating', { causes }),
      new ApiError('Forbidden', 'quota'),
    ];
    const warnings: unknown[] = [];
    const refused = new EventRecorder({
      logger: { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) },
      client: Object.assign(Object.create(client), { create: () => Promise.reject(refusals.shift()) }),
      component: 'tester',
      clock,
    }).start();
    for (const reason of ['Killing', 'OverQuota']) {
      refused.record(object, { ...made, reason });
      await settle(clock, [refused]);
    }
    await refused.stop();
    expect(refused.dropped).toBe(2);
    expect(warnings).toMatchObject([{ reason: 'OverQuota' }]);
  });

  test('flushes pending events before it stops', async () => {
    recorder.record(object, made);
    await recorder.stop();
    expect(await events()).toHaveLength(1);
    recorder.record(object, { ...made, reason: 'TooLate' });
    await clock.advance(1_000);
    expect(await events()).toHaveLength(1);
  });

  test('truncates a long message', async () => {
    recorder.record(object, { ...made, message: 'x'.repeat(100_000) });
    await settle(clock, [recorder]);
    expect((await events())[0]!.message).toHaveLength(1024);
  });
});
