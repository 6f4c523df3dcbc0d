/** Tests that a gate passes only on complete and current data. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, BlockList } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { lookbackSeconds } from '../../../../api/kinds/jobs/query-window.ts';
import type { GateStatus, ReleaseStatus } from '../../../../api/kinds/jobs/staged-release.ts';
import type { Job, Probe, Task } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { type Outgoing, outgoing } from '../../../../controllers/toolkit/outgoing/outgoing.ts';
import type { TaskFacts } from '../../../../controllers/workloads/job/task-facts.ts';
import { advanceRelease } from '../../../../controllers/workloads/release/decide.ts';
import {
  judgeErrorRate,
  trafficBetween,
} from '../../../../controllers/workloads/release/gates/error-rate.ts';
import { checkProbe } from '../../../../controllers/workloads/release/gates/probe.ts';
import { checkQuery } from '../../../../controllers/workloads/release/gates/prometheus.ts';
import { countersIn } from '../../../../controllers/workloads/release/gates/proxy-counters.ts';
import { addressRanges } from '../../../../lib/address-guard.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { plainCaches } from '../../../kit/plain-caches.ts';

const clock = new VirtualClock();
const now = clock.now() / 1000;
let lastParameters = new URLSearchParams();
/** Responds with the text of the query. */
const server = createServer(({ url = '' }, response) => {
  lastParameters = new URLSearchParams(url.split('?')[1]);
  response.end(lastParameters.get('query'));
});
beforeAll(async () => void (await once(server.listen(0, '127.0.0.1'), 'listening')));
afterAll(() => void server.close());

function check(response: unknown, allowed = addressRanges('127.0.0.1/32')) {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const caches = plainCaches([]);
  const access = outgoing({ namespace: 'default', allowed }, caches);
  return checkQuery(
    { url, query: JSON.stringify(response), max: 1 },
    { canaries: ['a', 'b'], stable: [] },
    {
      outgoing: access,
      clock,
      signal: new AbortController().signal,
    },
  );
}

const vector = (values: string[]) => ({
  status: 'success',
  data: { resultType: 'vector', result: values.map((value) => ({ value: [now, value] })) },
});

test.each([
  ['Passed', 'returned 1', vector(['1'])],
  ['Failed', '2, above the maximum 1', vector(['0', 'NaN', '2'])],
  ['Failed', 'Infinity', vector(['+Inf'])],
  ['NoData', '-Infinity', vector(['-Inf'])],
  ['NoData', 'NaN', vector(['0', 'NaN'])],
  ['NoData', 'no series', vector([])],
  ['Passed', 'returned 0', { ...vector(['0']), warnings: ['PromQL info: metric might not be a counter'] }],
  ['NoData', 'incomplete', { ...vector(['0']), warnings: ['a store is down'] }],
  ['NoData', 'bad a|b & #', { status: 'error', error: 'bad $(TASKS) & #' }],
  ['NoData', 'not a query result', null],
])('a query gate reports %s: %s', async (result, message, response) => {
  expect(await check(response)).toEqual({ result, message: expect.stringContaining(message) });
});

test('a query gate has Prometheus ignore old samples, because a result does not show their age', async () => {
  await check(vector(['0']));
  expect(lastParameters.get('lookback_delta')).toBe(`${lookbackSeconds}s`);
});

test.each([
  ['lag{code=~"[45].."} # [1h]', 2],
  ['rate(errors[10m]) / rate(requests[3m])', 10],
  ['max_over_time(rate(errors[5m])[30m:1m])', 35],
])('the query %s ends a step only after %d minutes', (query, minutes) => {
  const plan = { steps: [{ replicas: 1 }], gates: [{ prometheus: { url: '', query, max: 1 } }] };
  const spec = { type: 'Service', replicas: 1, template: { spec: {} }, update: { release: plan } };
  const after = (elapsedMs: number) =>
    advanceRelease({ phase: 'Paused', step: 1, pauseStartTime: timestamp(clock.now()) } as ReleaseStatus, {
      job: { metadata: {}, spec, status: {} } as Job,
      plan,
      canaries: [{ available: true } as TaskFacts],
      stable: [],
      results: [{ result: 'Passed', message: '' }],
      nowMs: clock.now() + elapsedMs,
    });
  expect(after(minutes * 60_000 - 1000).message).toContain('still covers time before this step');
  expect(after(minutes * 60_000).phase).toBe('Promoted');
});

test.each([
  ['RollingBack', true],
  ['Paused', false],
])('a failing gate leads to the phase %s if it is %s that a stable task is ready', (phase, ready) => {
  const plan = { steps: [{ replicas: 1 }], gates: [{ probe: 'web' }], failureThreshold: 1 };
  const spec = { type: 'Service', replicas: 2, template: { spec: {} }, update: { release: plan } };
  const next = advanceRelease({ phase: 'Paused', step: 1 } as ReleaseStatus, {
    job: { metadata: {}, spec, status: {} } as Job,
    plan,
    canaries: [{ available: true } as TaskFacts],
    stable: [{ ready } as TaskFacts],
    results: [{ result: 'Failed', message: '' }],
    nowMs: clock.now(),
  });
  expect(next.phase).toBe(phase);
});

test('a query is not sent to an address that tenants may not reach', async () => {
  expect(await check(vector(['0']), new BlockList())).toEqual({
    result: 'NoData',
    message: expect.stringContaining('destination not allowed'),
  });
});

test.each([
  ['Passed', 0, { requests: 100, errors: 1 }],
  ['Passed', 15, { requests: 5, errors: 0 }],
  ['Failed', 1e6, { requests: 100, errors: 2 }],
  ['NoData', 0, { requests: 19, errors: 0 }],
  ['NoData', 100, { requests: 0, errors: 0 }],
  ['NoData', 100, { requests: 100, errors: 0, problem: 'a proxy is down' }],
])('an error rate gate reports %s after %d good requests and then %o', (result, requests, recent) => {
  expect(judgeErrorRate({ max: '1%' }, recent, { result: 'Passed', message: '', requests }).result).toBe(
    result,
  );
});

test.each([
  ['NoData', { requests: 42, errors: 3 }, { requests: 800, errors: 20 }],
  ['NoData', { requests: 500, errors: 500 }, { requests: 9000, errors: 8900 }],
  ['Failed', { requests: 42, errors: 3 }, { requests: 800, errors: 4 }],
  ['Failed', { requests: 42, errors: 3 }, { requests: 0, errors: 0 }],
  ['Failed', { requests: 500, errors: 200 }, { requests: 9000, errors: 450 }],
  ['Passed', { requests: 500, errors: 0 }, { requests: 9000, errors: 9000 }],
])('an error rate gate reports %s for %o if the stable version has %o', (result, own, stable) => {
  expect(judgeErrorRate({ max: '1%' }, { ...own, stable }, undefined).result).toBe(result);
});

test('an error rate gate judges the new version alone after an outage of both', () => {
  const judge = (errors: number, stableErrors: number, before?: GateStatus) =>
    judgeErrorRate(
      { max: '1%' },
      { requests: 50, errors, stable: { requests: 950, errors: stableErrors } },
      before,
    );
  const during = judge(50, 950, judge(25, 400, judge(0, 0)));
  expect(during).toMatchObject({
    result: 'NoData',
    message: expect.stringContaining('stable version fails'),
  });
  expect(judge(0, 0, during).result).toBe('Passed');
  expect(judge(5, 0, during).result).toBe('Failed');
});

const signal = new AbortController().signal;

test.each([
  ['Failed', '3', '0.5'],
  ['NoData', '3', '2.5'],
  ['Failed', '30', '2.5'],
  ['Failed', '3', 'NaN'],
])('a query gate reports %s for a value of %s if the stable version has %s', async (result, own, stable) => {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const caches = plainCaches([]);
  const access = outgoing({ namespace: 'default', allowed: addressRanges('127.0.0.1/32') }, caches);
  const gate = { url, query: JSON.stringify(vector(['$(TASKS)'])), max: 1 };
  const status = await checkQuery(
    gate,
    { canaries: [own], stable: [stable] },
    { outgoing: access, clock, signal },
  );
  expect(status.result).toBe(result);
});

test.each([
  ['Passed', 'up', 'down'],
  ['Failed', 'down', 'up'],
  ['NoData', 'down', 'down'],
])(
  'a Probe gate reports %s if the new version is %s and the stable one is %s',
  async (result, own, stable) => {
    const web = createServer((_request, response) => response.writeHead(statuses.shift() ?? 200).end());
    const statuses = [own, stable].map((state) => (state === 'up' ? 200 : 500));
    await once(web.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void web.close());
    const { port } = web.address() as AddressInfo;
    const taskOf = (uid: string) =>
      ({ metadata: { uid }, spec: {}, status: { hostIP: '127.0.0.1' } }) as Task;
    const spec = { http: { url: 'http://web/' }, timeoutSeconds: 30 };
    const status = await checkProbe(
      { metadata: { name: 'web' }, spec } as Probe,
      { canaries: [taskOf('new')], stable: [taskOf('stable')] },
      ([task]) => {
        const access = {
          targetOf: () => ({ address: '127.0.0.1', port, task }),
          lookupFor: () => undefined,
          isInCluster: () => true,
        };
        return { outgoing: access as unknown as Outgoing, clock, signal };
      },
    );
    expect(status.result).toBe(result);
  },
);

test('only the new tasks in the same namespace count, also after the proxy has reloaded', () => {
  const read = (value: number) => {
    const lines = [
      'http_responses_total{proxy="shop:web:80",server="web-0-1",code="2xx"}',
      'http_responses_total{proxy="shop:web:80",server="web-0-1",code="5xx"}',
      'connection_errors_total{proxy="shop:web:80",server="web-0-1"}',
      'http_responses_total{proxy="shop:web:80",server="web-1-0",code="5xx"}',
      'http_responses_total{proxy="shop2:web:80",server="web-0-1",code="5xx"}',
    ];
    return countersIn(lines.map((line) => `haproxy_server_${line} ${value}\n`).join(''), {
      namespace: 'shop',
      names: new Set(['web-0-1', 'web-1-0']),
    });
  };
  const canaries = new Set(['web-0-1']);
  expect(trafficBetween(read(10), read(15), canaries)).toEqual({ requests: 15, errors: 10 });
  expect(trafficBetween(read(10), read(1), canaries)).toEqual({ requests: 3, errors: 2 });
});
