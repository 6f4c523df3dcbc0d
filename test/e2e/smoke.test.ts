/** The one end-to-end test of `npm test`: README's first command, a second manifest, logs, and `down`. */
import { existsSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

it('a local cluster starts, runs jobs, shows their logs and stops without a trace', async () => {
  const cluster = new LocalCluster('smoke', { alwaysStartsProgram: true });
  onTestFinished(() => cluster.remove());

  await cluster.up('-f', 'manifests/quickstart.yaml');
  const { stdout: listed } = await cluster.succeed('get', 'jobs,tasks,nodes', '-o', 'wide');
  expect(listed).toMatch(/web-0-0\s+1\/1\s+Running/);
  await eventually('the service has written to its log', async () =>
    (await cluster.succeed('logs', 'web-0-0', '--tail', '3')).stdout.includes('beat '),
  );

  await cluster.succeed('apply', '-f', 'manifests/02-batch.yaml');
  await cluster.succeed('wait', 'job/squares', '--for=condition=Complete', '--timeout=180s');
  expect((await cluster.succeed('logs', 'squares-7-0')).stdout).toBe('7 squared is 49');

  await cluster.succeed('down', '--name', cluster.name);
  expect(cluster.traces()).toEqual([]);
  expect(existsSync(cluster.directory)).toBe(false);
});
