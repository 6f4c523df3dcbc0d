/** Two groups have cron jobs: whoever asks for Gantry's and has only Kubernetes' is told. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { BatchCronJob } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

test('get cronjobs tells of those of batch/v1, when there are any', async () => {
  const nothing = 'No resources found in namespace default.\n';
  expect((await line.gantry('get cronjobs')).err).toBe(nothing);
  const containers = [{ name: 'main', image: 'busybox' }];
  const template = { spec: { restartPolicy: 'Never' as const, containers } };
  await line.cluster.client.create(BatchCronJob, {
    metadata: { namespace: 'default', name: 'report' },
    spec: { schedule: '0 0 * * *', jobTemplate: { spec: { template } } },
  });
  const hint = 'Kubernetes cronjobs.batch exist; list them with: gantry get cronjobs.batch\n';
  expect((await line.gantry('get cronjobs')).err).toBe(`${nothing}${hint}`);
  expect((await line.gantry('get cronjobs -n other')).err).not.toContain('batch');
});
