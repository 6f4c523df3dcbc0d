/** Two API groups have cron jobs. A user who lists Gantry's but has only batch/v1 ones gets a hint. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { BatchCronJob } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

test('get cronjobs mentions batch/v1 CronJobs if any exist', async () => {
  const nothing = 'No resources found in namespace default.\n';
  expect((await line.gantry('get cronjobs')).err).toBe(nothing);
  const containers = [{ name: 'main', image: 'busybox' }];
  const template = { spec: { restartPolicy: 'Never' as const, containers } };
  await line.cluster.client.create(BatchCronJob, {
    metadata: { namespace: 'default', name: 'report' },
    spec: { schedule: '0 0 * * *', jobTemplate: { spec: { template } } },
  });
  const hint =
    'There are objects of the Kubernetes type cronjobs.batch, which has a similar name; list them with: gantry get cronjobs.batch\n';
  expect((await line.gantry('get cronjobs')).err).toBe(`${nothing}${hint}`);
  expect((await line.gantry('get cronjobs -n other')).err).not.toContain('batch');
});
