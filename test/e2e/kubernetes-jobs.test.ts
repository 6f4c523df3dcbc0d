/** Tests batch/v1 Jobs and CronJobs on a real cluster with kubectl. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('jobs');
beforeAll(() => cluster.up('--nodes', '1'));
afterAll(() => cluster.remove());

const kubectl = async (...args: string[]): Promise<string> => {
  const { exitCode, stdout, stderr } = await cluster.kubectl(...args);
  if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout;
};

it('a Job passes each pod its index, and their logs remain after completion', async () => {
  await kubectl('apply', '-f', 'manifests/20-kubernetes-jobs.yaml');
  await kubectl('wait', 'job/harvest', '--for=condition=Complete', '--timeout=60s');
  expect(await kubectl('get', 'job', 'harvest')).toMatch(/^harvest +Complete +3\/3 /m);
  const logs = await kubectl('logs', '-l', 'job-name=harvest', '--prefix=false');
  expect(logs.trim().split('\n').sort()).toEqual([0, 1, 2].map((row) => `harvest-${row} has row ${row}`));
  expect(await kubectl('logs', 'job/harvest')).toContain('has row');
});

it('a Job can be created manually from a CronJob', async () => {
  await kubectl('create', 'job', 'now', '--from=cronjob/weeding');
  await kubectl('wait', 'job/now', '--for=condition=Complete', '--timeout=60s');
  expect(await kubectl('logs', 'job/now')).toBe('done');
  await kubectl('delete', 'job', 'now');
  const pods = () => kubectl('get', 'pods', '-l', 'job-name=now', '-o', 'name');
  await eventually('its pods go with it', async () => (await pods()) === '');
});
