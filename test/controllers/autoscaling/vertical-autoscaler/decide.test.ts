// @module-tag ci
import { expect, it } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import { ObjectCache } from '../../../../client/object-cache.ts';
import { recommend } from '../../../../controllers/autoscaling/vertical-autoscaler/recommend.ts';
import { UsageTracker } from '../../../../controllers/autoscaling/vertical-autoscaler/usage-tracker.ts';
import { SizedJob } from './sized-job.ts';

const auto = { mode: 'Auto' } as const;
const hours = (count: number): number[] => Array.from({ length: count * 12 }, (_, at) => at);

it('a task that is busier than the others keeps a request that covers its usage', () => {
  const job = new SizedJob({ resources: auto, tasks: 30, requests: { cpu: '4', memory: '4Gi' } });
  const hot = (index: number) => (index === 3 ? { cpu: 2000, memory: 300 } : { cpu: 100, memory: 300 });
  for (const _ of hours(72)) job.pass(hot, 5);
  expect(job.requestsOf(0).cpu).toBeLessThan(200);
  expect(job.requestsOf(3).cpu).toBeGreaterThanOrEqual(2200);
});

it('limits keep their ratio to the requests', () => {
  const limits = { cpu: '200m', memory: '128Mi' };
  const job = new SizedJob({ resources: auto, requests: { cpu: '100m', memory: '128Mi' }, limits });
  job.pass({ cpu: 150, memory: 200 });
  job.pass({ cpu: 150, memory: 200 });
  const { cpu, memory } = job.requestsOf();
  expect([cpu, memory]).toEqual([176, 234]);
  expect(job.limitsOf()).toEqual({ cpu: 352, memory: 234 });
});

it('an OOM kill is counted once, even across a controller restart', () => {
  const limits = { memory: '512Mi' };
  const job = new SizedJob({ resources: auto, requests: { cpu: '100m', memory: '512Mi' }, limits });
  job.pass({ cpu: 50, memory: 500 }).kill().look();
  const { memory } = job.limitsOf();
  expect(memory).toBeGreaterThan(1.2 * 512);
  for (const _ of hours(1)) job.pass({ cpu: 50, memory: 500 });
  job.nowMs += 1000;
  job.restartController().look();
  for (const _ of hours(1)) job.pass({ cpu: 50, memory: 500 });
  expect(job.limitsOf().memory).toBe(memory);
});

it('requests are capped at the capacity of the largest node', () => {
  const largest = { cpu: 8000, memory: 32 * 1024 ** 3 };
  const job = new SizedJob({ resources: auto, requests: { cpu: '1', memory: '1Gi' }, largest });
  job.pass({ cpu: 1e9, memory: 1e9 });
  expect(job.requestsOf()).toEqual({ cpu: 8000, memory: 32 * 1024 });
});

it('the recommendation is unchanged after a week without usage reports', () => {
  const job = new SizedJob({ resources: auto, requests: { cpu: '1', memory: '1Gi' } });
  for (const _ of hours(24)) job.pass({ cpu: 600, memory: 500 }, 5);
  const { target } = job;
  for (const _ of hours(7 * 24)) job.pass(undefined, 5);
  job.pass({ cpu: 10, memory: 20 });
  expect(job.target).toEqual(target);
});

it('the requests of a queued job can shrink, but never exceed what the queue accounts for', () => {
  const job = new SizedJob({ resources: auto, requests: { cpu: '1', memory: '1Gi' } });
  job.job = { ...job.job, spec: { ...job.job.spec, queue: 'shop' } };
  for (const _ of hours(72)) job.pass({ cpu: 100, memory: 100 }, 5);
  expect(job.requestsOf().cpu).toBeLessThan(200);
  job.pass({ cpu: 4000, memory: 4000 });
  expect(job.requestsOf()).toEqual({ cpu: 1000, memory: 1024 });
});

it("a cron job's run starts with the recommendation of the previous run", () => {
  const run = new SizedJob({ requests: { cpu: '1', memory: '1Gi' } });
  for (const _ of hours(1)) run.pass({ cpu: 600, memory: 500 });
  const owner = {
    apiVersion: 'gantry.dev/v1',
    kind: 'CronJob',
    name: 'nightly',
    uid: 'cron',
    controller: true,
  };
  const ofCron = (job: Job, name: string): Job => ({
    ...job,
    metadata: { ...job.metadata, name, uid: name, ownerReferences: [owner] },
  });
  const jobs = new ObjectCache<Job>();
  jobs.set(ofCron(run.job, 'nightly-1'));
  const next = ofCron({ ...run.job, status: {} }, 'nightly-2');
  const evidence = new UsageTracker().observe('default/nightly-2', next, {
    jobs,
    tasks: [],
    nowMs: run.nowMs,
  });
  const { containers } = recommend(next, evidence!, { least: {}, most: {}, scaledBy: [], nowMs: run.nowMs })!;
  expect(containers[0]?.target).toEqual(run.job.status.recommendation?.containers[0]?.target);
});
