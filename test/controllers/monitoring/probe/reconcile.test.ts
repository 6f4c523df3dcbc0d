/** Tests the status and notifications of Probes against the real API server with a virtual clock. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { currentProbeState } from '../../../../api/kinds/probes/probe-state.ts';
import { Probe } from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { alertDeliveryController } from '../../../../controllers/monitoring/alerts/delivery/reconcile.ts';
import { probeAlertController } from '../../../../controllers/monitoring/alerts/reconcile.ts';
import { probeController } from '../../../../controllers/monitoring/probe/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

const key = { namespace: 'default', name: 'shop' };
const user = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };
const seconds = 1000;

let cluster: TestCluster;
let runtime: ControllerRuntime;
let isUp: boolean;
let asked: number;
let told: string[];

async function startControllers(client: Client = cluster.clientAs(user)): Promise<void> {
  const { clock, random } = cluster;
  const runCheck = async () => {
    asked++;
    return isUp
      ? { isSuccess: true, latencyMs: 7 }
      : { isSuccess: false, message: 'answered with 500', latencyMs: 7 };
  };
  const send = async (_receiver: unknown, { text }: { text: string }) =>
    void told.push(text.split('\n')[0] ?? '');
  runtime = new ControllerRuntime({
    logger: silentLogger,
    client,
    clock,
    random,
    component: 'test',
  })
    .add(probeController({ runCheck }))
    .add(probeAlertController)
    .add(alertDeliveryController({ send }));
  const started = runtime.start();
  await cluster.until(() => runtime.hasSynced);
  await started;
}

beforeEach(async () => {
  cluster = await testCluster();
  [isUp, asked, told] = [true, 0, []];
  await startControllers();
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await cluster.stop();
});

const create = (spec: object = {}) =>
  cluster.client.create(Probe, {
    metadata: { ...key },
    spec: {
      http: { url: 'https://shop.example' },
      notify: [{ webhook: { url: 'https://chat.example' } }],
      ...spec,
    } as never,
  });
const probe = () => cluster.client.get(Probe, key);

test('a probe is Down after two failures and Up after one success, and both changes are notified', async () => {
  await create();
  await cluster.clock.advance(10 * seconds);
  expect((await probe()).status).toMatchObject({ state: 'Up', latencyMilliseconds: 7 });
  isUp = false;
  await cluster.clock.advance(30 * seconds);
  expect((await probe()).status.state).toBe('Up');
  await cluster.clock.advance(40 * seconds);
  expect((await probe()).status).toMatchObject({ state: 'Down', message: 'answered with 500' });
  isUp = true;
  await cluster.clock.advance(120 * seconds);
  expect((await probe()).status.message).toBeUndefined();
  expect(told).toEqual([
    'probe default/shop failed: answered with 500',
    'probe default/shop recovered: the problem has ended (answered with 500)',
  ]);
});

test('a probe that never succeeded is Down and has no availability history', async () => {
  isUp = false;
  await create();
  await cluster.clock.advance(100 * seconds);
  const { status } = await probe();
  expect([status.state, status.history]).toEqual(['Down', undefined]);
});

test('time without a running controller is Unknown and counts as neither up nor down', async () => {
  await create();
  await cluster.clock.advance(300 * seconds);
  await runtime.stop({ graceMs: 0 });
  const before = await probe();
  await cluster.clock.advance(3600 * seconds);
  expect(currentProbeState(before, cluster.clock.now())).toBe('Unknown');
  await startControllers();
  await cluster.clock.advance(100 * seconds);
  const { status } = await probe();
  expect(currentProbeState(await probe(), cluster.clock.now())).toBe('Up');
  expect(status.history?.days).toMatchObject([{ bad: 0 }]);
  expect(status.history?.days?.[0]?.good).toBeLessThan(20);
});

test('results that cannot be written are counted later and cause no extra checks', async () => {
  await runtime.stop({ graceMs: 0 });
  const faulty = new FaultyClient(cluster.clientAs(user));
  faulty.inject({ verb: 'updateStatus', kind: 'Probe', times: 5, fault: 'unavailable' });
  await startControllers(faulty.client);
  await create({ notify: [] });
  await cluster.clock.advance(290 * seconds);
  expect(asked).toBe(10);
  const { status } = await probe();
  expect(status.history?.days?.[0]?.good).toBeGreaterThan(5);
});

test('a hundred probes run on schedule and write their status once a minute', async () => {
  for (let at = 0; at < 100; at++)
    await cluster.client.create(Probe, {
      metadata: { namespace: 'default', name: `p-${at}` },
      spec: { tcp: { host: 'shop.example', port: 80 }, periodSeconds: 10, timeoutSeconds: 5 } as never,
    });
  await cluster.clock.advance(100 * seconds);
  expect(asked).toBeGreaterThanOrEqual(1000);
  expect(asked).toBeLessThanOrEqual(1200);
  const { metadata } = await cluster.client.get(Probe, { namespace: 'default', name: 'p-7' });
  expect(Number(metadata.resourceVersion)).toBeLessThan(500);
});
