// @module-tag ci
/** Runs the test and the main program of the controller tutorial as separate processes. */
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { CustomResourceDefinition, connect, Job, loadClusterConfig } from '../../client/index.ts';
import { CronTab } from '../../docs/examples/crontab-controller.ts';
import { patience } from '../kit/eventually.ts';
import { KubectlServer } from '../kit/kubectl.ts';
import { root, textOf } from '../structure/source-tree.ts';

const folder = 'docs/examples/crontab';
const cwd = join(root, folder);

it("the tutorial's test passes", async () => {
  const args = ['--import', 'tsx', '--test', '--test-reporter=tap', 'crontab-controller.test.ts'];
  const { stdout } = await execa(process.execPath, args, { cwd });
  expect(stdout).toContain('ok 1 - a CronTab gets a job');
});

it("the tutorial's program creates a job for a CronTab, and exits on Ctrl-C", async () => {
  const server = await KubectlServer.start();
  onTestFinished(() => server.close());
  const kubeconfig = join(server.directory, 'kubeconfig');
  const client = connect(await loadClusterConfig([kubeconfig]));
  onTestFinished(() => client.close());
  await client.create(CustomResourceDefinition, parse(textOf(`${folder}/crd.yaml`)));
  await expect.poll(() => client.list(CronTab), patience).toMatchObject({ items: [] });
  await client.create(CronTab, parse(textOf(`${folder}/hello.yaml`)));

  const env = { KUBECONFIG: kubeconfig };
  const program = execa(process.execPath, ['--import', 'tsx', 'main.ts'], { cwd, env, reject: false });
  onTestFinished(() => void program.kill('SIGKILL'));
  await expect
    .poll(() => client.get(Job, { namespace: 'default', name: 'hello' }), patience)
    .toMatchObject({ spec: { replicas: 1 } });
  program.kill('SIGINT');
  expect((await program).exitCode).toBe(0);
});
