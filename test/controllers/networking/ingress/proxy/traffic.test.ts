// @module-tag ci
/** Tests what a real HAProxy and its sidecar count, and who may read it. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseTrafficReport } from '../../../../../api/kinds/networking/traffic-report.ts';
import { TrafficServer } from '../../../../../controllers/networking/ingress/proxy/traffic/traffic-server.ts';
import { systemClock as clock, sleep } from '../../../../../lib/clock.ts';
import { silentLogger as logger } from '../../../../../lib/logger.ts';
import { sumBy } from '../../../../../lib/sum.ts';
import { eventuallyPasses } from '../../../../kit/eventually.ts';
import { AnnotatedProxy, metricsToken } from '../annotations/annotated-proxy.ts';
import { ingress, withNginx } from '../objects.ts';

let proxy: AnnotatedProxy;
let server: TrafficServer;

function startServer(): Promise<void> {
  const backendOf = (name: string): string => proxy.haproxy.driver.backendOf(name);
  server = new TrafficServer({ paths: proxy.haproxy.paths, backendOf, clock, logger });
  return server.start();
}

beforeAll(async () => {
  proxy = await AnnotatedProxy.start();
  await startServer();
  await proxy.addService('app', async ({ url = '', socket }, response) => {
    if (url === '/slow') await sleep(clock, 300);
    if (url === '/drop') socket.destroy();
    else response.writeHead(Number.parseInt(url.slice(1), 10) || 200).end();
  });
  proxy.setTasks('empty', {});
});
afterAll(async () => {
  await server?.stop();
  await proxy?.stop();
});

const scrape = (path: string, token = metricsToken) =>
  fetch(`http://127.0.0.1:${proxy.haproxy.ports.metrics}${path}`, {
    headers: { authorization: `Bearer ${token}`, connection: 'close' },
  });

const site = (name: string) => ingress(name, { 'shop.example/': 'app', 'shop.example/empty': 'empty' });

async function ask(...paths: string[]): Promise<void> {
  for (const path of paths) await proxy.ask(path);
}

/** `expected` has lines of the form `SERVICE/TASK ERRORS/REQUESTS`. */
const expectCounts = (route: string, expected: string[]) =>
  eventuallyPasses(async () => {
    const lines = parseTrafficReport(await (await scrape('/traffic')).text())
      .filter((series) => series.route === route)
      .map(({ service, task, isUnserved, slots }) => {
        const counts = [sumBy(slots, ({ errors }) => errors), sumBy(slots, ({ requests }) => requests)];
        return `${service}/${isUnserved ? 'unserved' : task} ${counts.join('/')}`;
      });
    expect(lines.sort()).toEqual(expected);
  });

it('counts the errors of tasks and of the proxy, but not those of clients, even in a spare backend', async () => {
  await proxy.apply([site('mixed')]);
  expect(proxy.haproxy.driver.usesSpareBackends).toBe(true);
  await ask('/200', '/404', '/501', '/500', `/503?${'x'.repeat(4000)}`, '/drop', '/empty');
  await expectCounts('mixed', ['app/app-0 3/6', 'empty/unserved 1/1']);
  expect(proxy.haproxy.output).not.toContain('[request');
});

it('does not count a rate limit as an error', async () => {
  await proxy.apply([withNginx(site('limited'), { 'limit-rpm': '1', 'limit-burst-multiplier': '1' })]);
  let served = 0;
  while ((await proxy.ask('/')).status !== 503) served++;
  await expectCounts('limited', ['/ 0/1', `app/app-0 0/${served}`]);
});

it('serves totals and latencies to Prometheus, and nothing without the token', async () => {
  await proxy.apply([site('timed')]);
  await ask('/slow');
  await expectCounts('timed', ['app/app-0 0/1']);
  const labels = 'kind="Ingress",route_namespace="default",route="timed",backend_service="app"';
  expect((await (await scrape('/metrics/traffic')).text()).split('\n')).toEqual(
    expect.arrayContaining([
      `gantry_traffic_requests_total{${labels}} 1`,
      `gantry_traffic_errors_total{${labels}} 0`,
      `gantry_traffic_latency_seconds_bucket{${labels},le="0.1"} 0`,
      `gantry_traffic_latency_seconds_bucket{${labels},le="+Inf"} 1`,
    ]),
  );
  for (const path of ['/traffic', '/metrics/traffic']) expect((await scrape(path, 'wrong')).status).toBe(401);
});

it('keeps counting after a reload of HAProxy, and after a restart of the sidecar', async () => {
  await proxy.apply([site('reloaded')]);
  await ask('/500');
  await expectCounts('reloaded', ['app/app-0 1/1']);
  await proxy.haproxy.restartProgram();
  await proxy.apply([site('reloaded')]);
  const { ask: send, paths } = proxy.haproxy;
  await eventuallyPasses(async () =>
    expect((await send(paths.master, 'show proc')).match(/ worker /g)).toHaveLength(1),
  );
  await ask('/200');
  await expectCounts('reloaded', ['app/app-0 1/2']);
  await server.stop();
  expect((await proxy.ask('/200')).status).toBe(200);
  await startServer();
  await proxy.apply([site('restarted')]);
  await eventuallyPasses(async () => {
    await ask('/200');
    expect(await (await scrape('/traffic')).text()).toContain('"restarted"');
  });
});
