import { Histogram, Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { RequestMetrics } from '../../../api/server/request-metrics.ts';

test("request latencies read like those of prom-client's own histogram", async () => {
  const name = 'apiserver_request_duration_seconds';
  const target = { group: '', version: 'v1', resource: 'pods', subresource: '', scope: 'namespace' } as const;
  const labels = { ...target, verb: 'POST', component: 'apiserver', dry_run: '' };
  const buckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];
  const [ours, theirs] = [new Registry(), new Registry()];
  const metrics = new RequestMetrics(ours);
  const oracle = new Histogram({
    name,
    help: '-',
    labelNames: Object.keys(labels),
    buckets,
    registers: [theirs],
  });
  for (const [at, durationMs] of [0, 1, 1.5, 250, 60_000, 61_000].entries()) {
    metrics.observe({ ...target, verb: 'create', dryRun: false, code: at < 4 ? 201 : 504, durationMs });
    oracle.observe(labels, durationMs / 1000);
  }
  const lines = async (registry: Registry) =>
    (await registry.getSingleMetricAsString(name)).split('\n').slice(1);
  expect(await lines(ours)).toEqual(await lines(theirs));
  expect(await ours.metrics()).toMatch(/code="201"} 4\n.*code="504"} 2\n/);
});
