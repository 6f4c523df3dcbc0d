// @module-tag ci
/** Tests the cron job controller against the real API server with a virtual clock. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { scheduledAtAnnotation } from '../../../../api/kinds/jobs/job-labels.ts';
import { BatchCronJob, BatchJob, CronJob, Job } from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import {
  batchCronJobController,
  cronJobController,
} from '../../../../controllers/workloads/cron-job/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

const key = { namespace: 'default', name: 'report' };
const hour = 3_600_000;

let cluster: TestCluster;
let runtime: ControllerRuntime | undefined;

beforeEach(async () => {
  cluster = await testCluster();
});

afterEach(async () => {
  await runtime?.stop({ graceMs: 0 });
  await cluster.stop();
});

const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };

async function startController(client: Client = cluster.clientAs(controllers)): Promise<void> {
  const { clock, random } = cluster;
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' })
    .add(cronJobController)
    .add(batchCronJobController);
  const started = runtime.start();
  await cluster.until(() => runtime?.hasSynced);
  await started;
}

async function create(spec: object = {}): Promise<void> {
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  await cluster.client.create(CronJob, {
    metadata: { ...key },
    spec: { schedule: '@hourly', jobTemplate: { spec: { template } }, ...spec },
  });
}

async function jobs(): Promise<Job[]> {
  const { items } = await cluster.client.list(Job, { namespace: 'default' });
  return items.sort((left, right) => (left.metadata.name < right.metadata.name ? -1 : 1));
}

/** Marks the job as complete, as the job controller would. */
async function finish({ metadata: { name } }: Job): Promise<void> {
  const time = new Date(cluster.clock.now()).toISOString().replace(/\.\d+/, '');
  const conditions = [{ type: 'Complete', status: 'True', lastTransitionTime: time }];
  const body = { status: { conditions, completionTime: time } };
  const job = { namespace: 'default', name };
  await cluster.client.patch(Job, job, { type: 'merge', body }, { subresource: 'status' });
}

test('the controller creates a job each hour, annotates it with its scheduled time, and deletes old jobs', async () => {
  await create();
  await startController();
  await cluster.clock.advance(hour + 1000);
  const [first] = await jobs();
  expect(first).toMatchObject({
    metadata: {
      annotations: { [scheduledAtAnnotation]: '2030-01-01T01:00:00Z' },
      ownerReferences: [{ kind: 'CronJob', name: 'report', controller: true }],
    },
    spec: { template: { metadata: { annotations: { [scheduledAtAnnotation]: '2030-01-01T01:00:00Z' } } } },
  });
  for (let round = 0; round < 5; round++) {
    for (const job of await jobs()) if (job.status.completionTime === undefined) await finish(job);
    await cluster.clock.advance(hour);
  }
  const times = (await jobs()).map(({ metadata }) => metadata.annotations?.[scheduledAtAnnotation]);
  expect(times.map((time) => time?.slice(11, 16))).toEqual(['03:00', '04:00', '05:00', '06:00']);
  expect((await cluster.client.get(CronJob, key)).status).toMatchObject({
    active: [{ name: (await jobs()).at(-1)?.metadata.name }],
    lastScheduleTime: '2030-01-01T06:00:00Z',
    nextScheduleTime: '2030-01-01T07:00:00Z',
  });
});

test('with concurrencyPolicy Forbid, a job starts as soon as the previous one finishes', async () => {
  await create({ concurrencyPolicy: 'Forbid' });
  await startController();
  await cluster.clock.advance(2.5 * hour);
  const [first, ...more] = await jobs();
  expect(more).toEqual([]);
  await finish(first!);
  await cluster.until(async () => (await jobs()).length === 2);
  expect((await jobs())[1]?.metadata.annotations?.[scheduledAtAnnotation]).toBe('2030-01-01T02:00:00Z');
});

test('a controller that crashes after creating a job does not create it again, even if the job was deleted', async () => {
  await create();
  const faulty = new FaultyClient(cluster.clientAs(controllers));
  faulty.inject({ verb: 'transact', kind: 'CronJob', fault: 'crashAfter' });
  await startController(faulty.client);
  await cluster.clock.advance(hour + 1000);
  const [first] = await jobs();
  expect(faulty.crashed).toBe(true);
  await runtime?.stop({ graceMs: 0 });
  await cluster.client.delete(Job, first!.metadata);
  await startController();
  await cluster.clock.advance(hour / 2);
  expect(await jobs()).toEqual([]);
  expect((await cluster.client.get(CronJob, key)).status.lastScheduleTime).toBe('2030-01-01T01:00:00Z');
});

test('an invalid schedule and a Service job template are rejected with their field paths', async () => {
  await expect(create({ schedule: '61 * * * *', timeZone: 'Mars/Olympus' })).rejects.toMatchObject({
    details: { causes: [{ field: 'spec.schedule' }, { field: 'spec.timeZone' }] },
  });
  const containers = [{ name: 'main', command: ['true'], ports: [{ containerPort: 0 }] }];
  const spec = { type: 'Service', template: { spec: { containers } } };
  await expect(create({ jobTemplate: { spec } })).rejects.toThrow(/spec\.jobTemplate\.spec/);
});

test('a batch/v1 CronJob creates batch/v1 Jobs and lists the active ones', async () => {
  cluster.clock.jump(22 * hour);
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: 'v1' }] } };
  await cluster.client.create(BatchCronJob, {
    metadata: { ...key },
    spec: { schedule: '30 4 * * *', timeZone: 'Asia/Kolkata', jobTemplate: { spec: { template } } } as never,
  });
  await startController();
  await cluster.clock.advance(2 * hour);
  const [job, ...more] = (await cluster.client.list(BatchJob, { namespace: 'default' })).items;
  expect(more).toEqual([]);
  const dueMs = Date.parse('2030-01-01T23:00:00Z');
  expect(job?.metadata).toMatchObject({
    name: `report-${dueMs / 60_000}`,
    annotations: { 'batch.kubernetes.io/cronjob-scheduled-timestamp': '2030-01-02T04:30:00+05:30' },
    ownerReferences: [{ apiVersion: 'batch/v1', kind: 'CronJob', name: 'report', controller: true }],
  });
  const { name, uid } = job?.metadata ?? {};
  expect((await cluster.client.get(BatchCronJob, key)).status).toEqual({
    active: [{ apiVersion: 'batch/v1', kind: 'Job', namespace: 'default', name, uid }],
    lastScheduleTime: '2030-01-01T23:00:00Z',
  });
});
