// @module-tag ci
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { type CommandResult, LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('down');
afterAll(() => cluster.remove());

/** This job never becomes available, so `up` keeps waiting however fast the cluster starts. */
const neverAvailable = `
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: huge}
spec:
  type: Service
  template: {spec: {containers: [{name: main, command: [sleep, "1"], resources: {requests: {cpu: "100000"}}}]}}
`;

function up(): Promise<CommandResult> {
  const manifest = join(cluster.environment['HOME']!, 'huge.yaml');
  writeFileSync(manifest, neverAvailable);
  return cluster.gantry(['up', '--name', cluster.name, '--nodes', '1', '-f', manifest]);
}

it('down during up removes everything, and up fails', async () => {
  const starting = up();
  await eventually('there is a cluster to remove', () => existsSync(join(cluster.directory, 'cluster.json')));
  await cluster.succeed('down', '--name', cluster.name);
  expect((await starting).exitCode).toBe(1);
  expect(cluster.traces()).toEqual([]);
  expect(existsSync(cluster.directory)).toBe(false);
});

it('down while up waits for a job makes up exit with an explanation', async () => {
  const starting = up();
  await eventually(
    'the job is there',
    async () => (await cluster.gantry(['get', 'job', 'huge'])).exitCode === 0,
  );
  await cluster.succeed('down', '--name', cluster.name);
  const { exitCode, stderr } = await starting;
  expect([exitCode, stderr]).toEqual([
    1,
    expect.stringContaining('was removed while this command was waiting'),
  ]);
  expect(cluster.traces()).toEqual([]);
});

it('down removes the context from the kubeconfig that up used, from any directory', async () => {
  const cwd = cluster.environment['HOME']!;
  const flags = ['--kubeconfig', './own', '--name', cluster.name, '--nodes', '0'];
  expect(await cluster.gantry(['up', ...flags], { cwd })).toMatchObject({ exitCode: 0 });
  const contexts = (): string => readFileSync(join(cwd, 'own'), 'utf8');
  expect(contexts()).toContain(`gantry-${cluster.machineName}`);
  await cluster.succeed('down', '--name', cluster.name);
  expect(contexts()).not.toContain(`gantry-${cluster.machineName}`);
});
