// @module-tag ci
/** `gantry trigger --wait` and `gantry logs` on cron jobs of both API groups, and on cron workflows. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { BatchCronJob, BatchJob, CronJob, Job, Task } from '../../api/kinds/resources.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import { job, namespace, type WorkflowLine, workflowLine } from './workflows/workflow-line.ts';

let line: WorkflowLine;
beforeEach(async () => {
  line = await workflowLine();
  await line.cluster.client.create(CronJob, {
    metadata: { namespace, name: 'dump' },
    spec: { schedule: '@yearly', jobTemplate: { spec: job } },
  });
});
afterEach(() => line.stop());

const asStatus = { subresource: 'status' } as const;

async function writeLog(jobName: string, text: string): Promise<void> {
  const { client } = line.cluster;
  const metadata = { namespace, name: `${jobName}-0-0`, labels: { [jobNameLabel]: jobName } };
  await client.create(Task, { metadata, spec: job.template.spec });
  const containerStatuses = [{ name: 'main', ready: true, restartCount: 0, state: { running: {} } }];
  const body = { status: { phase: 'Running', containerStatuses } };
  await client.patch(Task, metadata, { type: 'merge', body }, asStatus);
  line.logs.set(`${metadata.name}/main`, text);
}

it.each(['cronjob/dump', 'cronworkflow/daily'])(
  'trigger %s --wait reports how the run ended',
  async (name) => {
    await line.createDaily();
    await line.startControllers();
    const [completed] = await Promise.all([line.gantry(`trigger ${name} --wait`), line.finish(/./)]);
    expect(completed).toMatchObject({ code: 0, err: '' });
    const [failed] = await Promise.all([line.gantry(`trigger ${name} --wait`), line.finish(/./, 'Failed')]);
    expect(failed).toMatchObject({
      code: 1,
      err: expect.stringMatching(/failed: .*\n.*gantry logs (job|workflow)\//),
    });
  },
);

it('a run continues after the timeout', async () => {
  const result = await line.gantry('trigger cronjob/dump --wait --timeout 3s');
  expect(result).toMatchObject({ code: 1, err: expect.stringContaining('after 3 s') });
  expect((await line.gantry('trigger cronjob/dump --timeout 3s')).code).toBe(2);
  expect(await line.runningJobs()).toHaveLength(1);
});

it('logs shows the latest run of a cron job, or says how to start one', async () => {
  expect((await line.gantry('logs cronjob/dump')).err).toContain('gantry trigger cronjob/dump');
  expect((await line.gantry('logs cronjob/nope')).err).toContain('"nope" not found');
  for (const text of ['first\n', 'second\n', 'third\n']) {
    await line.cluster.clock.advance(2000);
    await writeLog((await line.gantry('trigger cronjob/dump')).out.split(/[/ ]/)[1]!, text);
    expect((await line.gantry('logs cronjob/dump --no-prefix')).out).toBe(text);
  }
});

it('logs shows the latest run of a cron workflow', async () => {
  await line.createDaily();
  await line.startControllers();
  await line.gantry('trigger cronworkflow/daily');
  await line.cluster.until(async () => (await line.runningJobs()).length > 0);
  await writeLog((await line.runningJobs())[0]!, 'loaded\n');
  expect((await line.gantry('logs cronworkflow/daily --no-prefix')).out).toBe('loaded\n');
});

it('trigger and logs find a CronJob of batch/v1', async () => {
  const { client } = line.cluster;
  const template = {
    spec: { restartPolicy: 'Never' as const, containers: [{ name: 'main', image: 'busybox' }] },
  };
  await client.create(BatchCronJob, {
    metadata: { namespace, name: 'report' },
    spec: { schedule: '@yearly', jobTemplate: { spec: { template } } },
  });
  expect((await line.gantry('trigger cronjob/report --wait --timeout 1s')).out).toMatch(
    /^job.batch\/report-\w{5} created\n.*0 of 1 pods completed\n$/,
  );
  const ownerReferences = (await client.list(BatchJob, { namespace })).items.map(ownerReference);
  await client.create(Job, {
    metadata: { namespace, name: 'run', ownerReferences },
    spec: { type: 'Batch', ...job },
  });
  await writeLog('run', 'reported\n');
  expect((await line.gantry('logs cronjob/report --no-prefix')).out).toBe('reported\n');
});
