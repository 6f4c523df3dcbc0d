// @module-tag ci
/** Tests staged releases of Gantry Jobs and Deployments, from the manifest to the output of the CLI. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { Job, Probe, Service, Task } from '../../../../api/kinds/resources.ts';
import { trafficShareOf } from '../../../../api/kinds/services/traffic-share.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { key, kinds, ServiceCluster } from './service-cluster.ts';

const target = createServer(({ url }, response) => response.writeHead(url === '/up' ? 200 : 500).end());
beforeAll(async () => void (await once(target.listen(0, '127.0.0.1'), 'listening')));
afterAll(() => void target.close());

describe.each(kinds)('a staged release of a %s', (kind) => {
  let web: ServiceCluster;
  beforeEach(async () => {
    web = await ServiceCluster.start(kind);
  });
  afterEach(() => web.stop());

  const steps = [
    { traffic: '5%', pause: 'manual' },
    { replicas: '50%', pause: '1h' },
  ];
  const gated = { steps: [{ replicas: 1 }], gates: [{ probe: 'web' }], periodSeconds: 2 };
  const gantry = (command: string) => web.line.gantry(`${command} ${kind}/web`);
  const pass = (minutes: number) => web.line.cluster.clock.advance(minutes * 60_000);
  const images = async () =>
    (await web.tasks())
      .map(({ spec }) => spec.containers[0]?.image)
      .sort()
      .join(' ');
  const release = async () => (await web.client.get(Job, key)).status.release;
  const share = async () =>
    (await web.slices()).flatMap(({ endpoints }) =>
      endpoints.flatMap((one) => trafficShareOf(one)?.percent ?? []),
    );
  const reaches = (state: string, expected: string) =>
    web.until(async () => {
      const { phase, reason } = (await release()) ?? {};
      return [phase, reason].includes(state) && (await images()) === expected;
    });
  const createProbe = (path: string, namespace = key.namespace) =>
    web.client.create(Probe, {
      metadata: { ...key, namespace },
      spec: { http: { url: `http://127.0.0.1:${(target.address() as AddressInfo).port}${path}` } },
    });

  test('goes through its steps, follows a scale-up, and is undone without steps', async () => {
    await web.client.create(Service, {
      metadata: key,
      spec: { selector: { app: 'web' }, ports: [{ port: 80 }] },
    });
    await web.deploy({ release: { steps } });
    await web.setContainer({ image: 'v2' });
    await reaches('AwaitingPromotion', 'v1 v1 v1 v2');
    await pass(20);
    expect(await share()).toEqual([5]);
    expect((await gantry('rollout status --timeout 1s')).out).toContain('step 1 of 2 (5% of traffic)');
    expect((await gantry('why')).out).toMatch(/gantry rollout promote \S+web/);
    expect((await gantry('rollout promote')).out).toContain('web promoted');
    await reaches('StepPaused', 'v1 v1 v2 v2');
    await web.patch({ replicas: 6 });
    await reaches('StepPaused', 'v1 v1 v1 v2 v2 v2');
    await web.until(async () => String(await share()) === '50,50,50');
    await web.patch({ replicas: 2 });
    await reaches('StepPaused', 'v1 v2');
    await pass(60);
    await reaches('Promoted', 'v2 v2');
    expect((await gantry('rollout status')).code).toBe(0);
    await web.setContainer({ image: 'v1' });
    await reaches('Promoted', 'v1 v1');
  });

  test('starts again with a new template, ends with the stable one, and can be skipped', async () => {
    await web.deploy({ release: { steps } });
    await web.setContainer({ image: 'v2' });
    await reaches('AwaitingPromotion', 'v1 v1 v1 v2');
    await gantry('rollout promote');
    await reaches('StepPaused', 'v1 v1 v2 v2');
    await web.setContainer({ image: 'v3' });
    await reaches('AwaitingPromotion', 'v1 v1 v1 v3');
    await web.setContainer({ image: 'v1' });
    await reaches('Canceled', 'v1 v1 v1 v1');
    await web.setContainer({ image: 'v2' });
    await reaches('AwaitingPromotion', 'v1 v1 v1 v2');
    await gantry('undo');
    await reaches('Canceled', 'v1 v1 v1 v1');
    await web.setContainer({ image: 'v2' });
    await reaches('AwaitingPromotion', 'v1 v1 v1 v2');
    await gantry('rollout promote --full');
    await reaches('Promoted', 'v2 v2 v2 v2');
  });

  test('can be aborted after other changes, which does not affect the next release', async () => {
    await web.deploy({ release: { steps } });
    expect((await gantry('rollout abort')).err).toContain('has no staged release in progress');
    await web.setContainer({ image: 'v2' });
    await web.patch({ replicas: 2 });
    await reaches('AwaitingPromotion', 'v1 v2');
    expect((await gantry('rollout abort')).out).toContain('web is rolling back');
    await reaches('RolledBack', 'v1 v1');
    expect((await gantry('rollout status')).err).toContain('a user aborted the release at step 1 of 2');
    await web.setContainer({ image: 'v2' });
    await reaches('AwaitingPromotion', 'v1 v2');
  });

  test('waits for its start time, and for a Probe of its own namespace', async () => {
    await createProbe('/up', 'kube-system');
    await web.deploy({ release: gated });
    const startTime = timestamp(web.line.cluster.clock.now() + 1_800_000);
    const body = web.manifest({ release: { ...gated, startTime } }, { image: 'v2' });
    await web.client.patch(web.resource, key, { type: 'merge', body });
    await pass(29);
    expect([(await release())?.phase, await images()]).toEqual(['Scheduled', 'v1 v1 v1 v1']);
    expect((await web.line.gantry('get events')).out).not.toContain('web-0-1');
    await pass(1);
    await reaches('GateHasNoData', 'v1 v1 v1 v2');
    await gantry('rollout promote');
    await pass(0.2);
    expect((await gantry('why')).out).toContain('gate 1 has no data: Probe "web" not found');
    const user = { name: 'other', groups: ['system:authenticated'] };
    expect((await web.line.gantry(`rollout promote --full ${kind}/web`, { user })).err).toMatch(/forbidden/i);
    await createProbe('/up');
    await reaches('Promoted', 'v2 v2 v2 v2');
  });

  test('is rolled back by a failing gate, although the controllers are killed after every write', async () => {
    await createProbe('/down');
    await web.deploy({ release: gated });
    web.crashes = true;
    await web.setContainer({ image: 'v2' });
    await web.until(async () => {
      expect(await images()).toMatch(/^v1 v1 v1 (v1|v2|v1 v2)$/);
      return (await release())?.phase === 'RolledBack';
    });
    web.crashes = false;
    await reaches('RolledBack', 'v1 v1 v1 v1');
    const cause = 'the release failed at step 1 of 1: Probe "web": the target responded with HTTP 500';
    expect(await gantry('rollout status')).toMatchObject({ code: 1, err: expect.stringContaining(cause) });
    expect((await gantry('why')).out).toContain(cause);
  });

  test('is rolled back if its tasks never start, and can be tried again', async () => {
    await web.deploy({ release: { steps } });
    for (const _attempt of [1, 2]) {
      await web.setContainer({ image: 'broken' });
      await reaches('Updating', 'broken v1 v1 v1 v1');
      await pass(11);
      await reaches('RolledBack', 'v1 v1 v1 v1');
    }
    expect((await gantry('rollout status')).err).toContain('progress deadline');
  });

  test('runs both versions for a single replica, or says why it cannot', async () => {
    await web.deploy({ release: { steps } });
    const limitSurge = (maxSurge: number) => {
      const limits = { maxSurge, maxUnavailable: 1 };
      return web.patch(kind === 'job' ? { update: limits } : { strategy: { rollingUpdate: limits } });
    };
    await web.patch({ replicas: 1 });
    await limitSurge(0);
    await web.setContainer({ image: 'v2' });
    await reaches('NoRoomForNewVersion', 'v1');
    expect((await gantry('why')).out).toContain('set maxSurge to 1');
    expect((await web.line.gantry(`rollout promote ${kind}/web`)).err).toMatch(
      /cannot promote .*set maxSurge to 1/,
    );
    await limitSurge(1);
    await reaches('AwaitingPromotion', 'v1 v2');
    expect((await release())?.message).toContain('DNS answers that list tasks cannot be split that finely');
    const stable = (await web.tasks()).find(({ spec }) => spec.containers[0]?.image === 'v1')!;
    await web.client.delete(Task, stable.metadata);
    await web.until(async () =>
      (await web.tasks()).every(({ metadata }) => metadata.uid !== stable.metadata.uid),
    );
    await reaches('AwaitingPromotion', 'v1 v2');
    await gantry('rollout promote --full');
    await reaches('Promoted', 'v2');
  });

  test('is rolled back if its tasks keep crashing, but not while the stable ones crash too', async () => {
    const { clock } = web.line.cluster;
    await web.deploy({ release: { steps: [{ replicas: '50%', pause: '10m' }] } });
    const minutesFrom = (startMs: number) => (clock.now() - startMs) / 60_000;
    await web.setContainer({ image: 'v2' });
    await reaches('StepPaused', 'v1 v1 v2 v2');
    web.isReady = () => clock.now() % 120_000 < 20_000;
    const outageMs = clock.now();
    await web.until(
      async () => minutesFrom(outageMs) > 15 && (await release())?.reason === 'StableVersionFailing',
      10_000,
    );
    web.isReady = ({ spec }) => spec.containers[0]?.image === 'v1' || clock.now() % 120_000 < 20_000;
    const recoveryMs = clock.now();
    await web.until(async () => (await release())?.phase === 'RolledBack', 10_000);
    expect(minutesFrom(recoveryMs)).toBeGreaterThanOrEqual(10);
    expect(minutesFrom(recoveryMs)).toBeLessThan(14);
    expect((await release())?.message).toContain('its tasks kept failing until the progress deadline');
    await reaches('RolledBack', 'v1 v1 v1 v1');
  });

  test('reports that a step without traffic let the new version serve alone, also afterwards', async () => {
    await web.deploy({ release: { steps: [{ replicas: '25%', pause: 'manual' }] } });
    await web.setContainer({ image: 'v2' });
    await reaches('AwaitingPromotion', 'v1 v1 v1 v2');
    expect((await release())?.shareExceededTime).toBeUndefined();
    web.isReady = ({ spec }) => spec.containers[0]?.image === 'v2';
    await web.until(async () => (await web.line.gantry('get events')).out.includes('TrafficShareExceeded'));
    web.isReady = () => true;
    await web.until(async () => !(await release())?.message.includes('gets all traffic'));
    expect((await gantry('why')).out).toContain('exceeded its share');
    await gantry('rollout promote');
    await reaches('Promoted', 'v2 v2 v2 v2');
    expect((await release())?.message).toContain('exceeded its share');
  });

  test('can still be rolled back from a step with all replicas', async () => {
    await web.deploy({ release: { ...gated, steps: [{ replicas: '100%' }] } });
    await web.setContainer({ image: 'v2' });
    await reaches('GateHasNoData', 'v2 v2 v2 v2');
    expect((await gantry('rollout status --timeout 1s')).code).not.toBe(0);
    await createProbe('/down');
    await reaches('RolledBack', 'v1 v1 v1 v1');
  });

  test('is stored as written, or refused with the path of the invalid field', async () => {
    const prometheus = { url: 'http://prometheus:9090', query: 'up' };
    const invalid = {
      'steps[0]:': { steps: [{ pause: '1m' }] },
      'steps[0].pause': { steps: [{ replicas: 1, pause: 'soon' }] },
      'steps[0].replicas': { steps: [{ replicas: '150%' }] },
      'steps[0].traffic': { steps: [{ traffic: 5 }] },
      'steps[0].puase': { steps: [{ replicas: 1, puase: '1m' }] },
      'gates[0]:': { steps, gates: [{}] },
      'gates[0].prometheus:': { steps, gates: [{ prometheus }] },
      'gates[0].prometheus.url': { steps, gates: [{ prometheus: { ...prometheus, url: 'prometheus' } }] },
      'gates[0].prometheus.query': { steps, gates: [{ prometheus: { ...prometheus, query: 'up[5m*2]' } }] },
      startTime: { steps, startTime: 'tomorrow' },
    };
    for (const [path, plan] of Object.entries(invalid))
      await expect(
        web.client.create(web.resource, web.manifest({ release: plan }), { fieldValidation: 'Strict' }),
      ).rejects.toThrow(`.${path}`);
    const plan = {
      steps,
      gates: [{ prometheus: { ...prometheus, max: 0 } }],
      startTime: '2030-01-01T02:00:00+01:00',
    };
    await web.deploy({ release: plan });
    expect((await web.client.get(Job, key)).spec.update.release).toEqual(plan);
  });
});
