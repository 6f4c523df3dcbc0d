// @module-tag ci
/** Tests the Prometheus gate, and the manual's queries, on a real Prometheus that scrapes a target of this file. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { type AddressInfo, BlockList } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { PrometheusGate } from '../../../../api/kinds/jobs/staged-release.ts';
import { outgoing } from '../../../../controllers/toolkit/outgoing/outgoing.ts';
import { checkQuery } from '../../../../controllers/workloads/release/gates/prometheus.ts';
import { addressRanges } from '../../../../lib/address-guard.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { eventually } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { plainCaches } from '../../../kit/plain-caches.ts';
import { needs, program } from '../../../kit/prerequisites.ts';
import { textOf } from '../../../structure/source-tree.ts';

/** The queue lag of each task. The task `gone` has no series. */
const lags = { fast: 1, slow: 90, slower: 100, stuck: '+Inf', idle: 'NaN', early: -50, 'a.b': 1, 'a-b': 90 };
const metrics = [
  ...Object.entries(lags).map(([pod, lag]) => `queue_lag_seconds{namespace="shop",pod="${pod}"} ${lag}`),
  'queue_lag_seconds{namespace="staging",pod="fast"} 500',
  'errors{namespace="shop",pod="fast"} 7',
  // Prometheus refuses to match `slow` one-to-one with these.
  ...['a', 'b'].map((copy) => `owner{pod="slow",copy="${copy}"} 1`),
  'owner{pod="slower"} 1',
];
/** Also stands for a remote store that is down. */
const target = createServer(({ url }, response) =>
  response
    .writeHead(url === '/read' ? 500 : 200, { 'content-type': 'text/plain' })
    .end(`${metrics.join('\n')}\n`),
);
const manual = textOf('docs/workloads/staged-releases.md');
const example = /^ +query: (.*)$/m.exec(manual)?.[1] ?? '';
const eachLag = 'queue_lag_seconds{namespace="shop",pod=~"$(TASKS)"}';

let url: string;

function check(
  gate: Partial<PrometheusGate>,
  { canaries = ['fast'], stable = [] as string[], allowed = addressRanges('127.0.0.1/32') } = {},
) {
  const caches = plainCaches([]);
  return checkQuery(
    { url, query: example, min: 0, max: 30, ...gate },
    { canaries, stable },
    {
      outgoing: outgoing({ namespace: 'shop', allowed }, caches),
      clock: systemClock,
      signal: new AbortController().signal,
    },
  );
}

const reports = (result: string, message: string) => ({ result, message: expect.stringContaining(message) });

describe('a Prometheus gate', needs(program('prometheus')), () => {
  let directory: string;
  let prometheus: ChildProcess;
  let exited: Promise<unknown>;

  beforeAll(async () => {
    await once(target.listen(0, '127.0.0.1'), 'listening');
    const address = `127.0.0.1:${(target.address() as AddressInfo).port}`;
    directory = await mkdtemp(join(tmpdir(), 'gantry-prometheus-'));
    const config = {
      global: { scrape_interval: '1s' },
      scrape_configs: [
        {
          job_name: 'pods',
          honor_labels: true,
          static_configs: [{ targets: [address], labels: { namespace: 'shop', pod: 'fast' } }],
        },
      ],
      remote_read: [
        { url: `http://${address}/read`, read_recent: true, required_matchers: { store: 'down' } },
      ],
    };
    await writeFile(join(directory, 'prometheus.yml'), JSON.stringify(config));
    const listenAddress = `127.0.0.1:${(await freePorts(1))[0]}`;
    url = `http://${listenAddress}`;
    const flags = [
      '--config.file=prometheus.yml',
      '--storage.tsdb.path=data',
      `--web.listen-address=${listenAddress}`,
    ];
    prometheus = spawn('prometheus', flags, { cwd: directory, stdio: 'ignore' });
    exited = once(prometheus, 'exit');
    await eventually(
      'two scrapes',
      async () => (await check({ query: 'rate(errors[1m])' })).result === 'Passed',
    );
  });

  afterAll(async () => {
    prometheus.kill('SIGKILL');
    await exited;
    target.close();
    await rm(directory, { recursive: true, force: true });
  });

  test.each([
    [['fast'], 'Passed', 'returned 1'],
    [['fast', 'slow'], 'Failed', '90, above the maximum 30'],
    [['a.b'], 'Passed', 'returned 1'],
    [['gone'], 'NoData', 'no series'],
    [['idle'], 'NoData', 'NaN'],
  ])("with the manual's query reports for the tasks %j: %s", async (canaries, result, message) => {
    expect(await check({}, { canaries })).toEqual(reports(result, message));
  });

  test.each([
    [['fast', 'a.b'], 'Passed', '2 values within bounds'],
    [['fast', 'idle', 'slow', 'slower'], 'Failed', '100, above'],
    [['early'], 'Failed', '-50, below the minimum 0'],
    [['stuck'], 'Failed', 'Infinity'],
    [['fast', 'idle'], 'NoData', 'NaN'],
  ])('with a series for each of %j reports %s', async (canaries, result, message) => {
    expect(await check({ query: eachLag }, { canaries })).toEqual(reports(result, message));
  });

  const quoted = (start: string): string => new RegExp(`\`(${start}[^\`]*)\``).exec(manual)?.[1] ?? '';

  test.each([
    ['1 + 1 # & more', 'Passed', 'returned 2'],
    // Newer versions add a notice that `errors` is not named like a counter.
    ['rate(errors[1m])', 'Passed', 'returned 0'],
    ['max(max_over_time(rate(errors[5m])[30m:1s]) or vector(0))', 'Passed', 'returned 0'],
    ['rate(errors[1m]) / rate(errors[1m])', 'NoData', 'NaN'],
    [quoted('max\\(rate'), 'Passed', 'returned 0'],
    ['errors[1m]', 'NoData', 'must return a scalar or an instant vector'],
    ['"text"', 'NoData', 'must return a scalar or an instant vector'],
    ['max(errors', 'NoData', 'parse error'],
    ['errors{store="down"} or vector(0)', 'NoData', 'may be incomplete'],
  ])('with the query %s reports %s', async (query, result, message) => {
    expect(await check({ query })).toEqual(reports(result, message));
  });

  test.each([
    ['slow', 'fast', 'Failed'],
    ['slower', 'slow', 'NoData'],
    ['stuck', 'slow', 'Failed'],
    ['stuck', 'stuck', 'NoData'],
    ['slow', 'early', 'Failed'],
    ['slow', 'idle', 'Failed'],
    ['slow', 'gone', 'Failed'],
  ])('judges the task %s beside the stable task %s as %s', async (own, stable, result) => {
    expect((await check({}, { canaries: [own], stable: [stable] })).result).toBe(result);
  });

  test('does not blame the new version if the query for the stable one fails', async () => {
    const query = `${eachLag} * on(pod) owner{pod=~"$(TASKS)"}`;
    expect(await check({ query }, { canaries: ['slower'], stable: ['slow'] })).toEqual(
      reports('NoData', 'duplicate series'),
    );
  });

  test('queries thousands of tasks, and refuses a query that they would make too long', async () => {
    const canaries = ['slow', ...Array.from({ length: 5000 }, (_, at) => `checkout-7d9f8b6c5d-${at}-0`)];
    expect((await check({}, { canaries })).result).toBe('Failed');
    expect(await check({ query: '$(TASKS)'.repeat(500) }, { canaries })).toEqual(
      reports('NoData', 'select the tasks by a label'),
    );
  });

  test('has no data if the URL has a wrong path, or an address that tenants may not reach', async () => {
    expect(await check({ url: `${url}/wrong` })).toEqual(
      reports('NoData', '(HTTP 404) is not a query result'),
    );
    expect(await check({}, { allowed: new BlockList() })).toEqual(
      reports('NoData', 'destination not allowed'),
    );
  });
});
