// @module-tag ci
/** Runs the test and the bundled program of the controller tutorial as separate processes. */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import {
  ConfigMap,
  CustomResourceDefinition,
  connect,
  Event,
  Job,
  Lease,
  loadClusterConfig,
  Namespace,
} from '../../client/index.ts';
import { CronTab } from '../../docs/examples/crontab/crontab.ts';
import { patience } from '../kit/eventually.ts';
import { KubectlServer } from '../kit/kubectl.ts';
import { root } from '../structure/source-tree.ts';
import { tutorial, tutorialFiles, writeTutorialFiles } from './controller-project.ts';

const cwd = join(root, 'docs/examples/crontab');

it("the tutorial's test passes", async () => {
  const args = ['--test', '--test-reporter=tap', 'crontab-controller.test.ts'];
  const { stdout } = await execa(process.execPath, args, { cwd });
  expect(stdout).toContain('ok 1 - a CronTab gets a job');
});

/** Bundles the tutorial with the built package, and returns a directory with only what its Dockerfile copies. */
async function imageContents(): Promise<string> {
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-tutorial-'));
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }));
  const [project, image] = [join(scratch, 'project'), join(scratch, 'image')];
  writeTutorialFiles(project);
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules/gantry'));
  const args = /^npx esbuild (.*)$/m.exec(tutorial)![1]!.split(' ');
  await execa(join(root, 'node_modules/.bin/esbuild'), args, { cwd: project });
  for (const [, file] of tutorialFiles.get('image/Dockerfile')!.matchAll(/^COPY (\S+)/gm))
    cpSync(join(project, 'image', file!), join(image, file!));
  rmSync(project, { recursive: true });
  return image;
}

it("the image's one file runs with only the Role, cleans up after it was killed, and exits on Ctrl-C", async () => {
  const image = await imageContents();
  expect(readdirSync(image)).toEqual(['controller.mjs']);

  const server = await KubectlServer.start();
  onTestFinished(() => server.close());
  const config = await loadClusterConfig([join(server.directory, 'kubeconfig')]);
  const client = connect(config);
  onTestFinished(() => client.close());
  const namespace = 'team';
  await client.create(Namespace, { metadata: { name: namespace } });
  const printed = await execa(process.execPath, ['print-crd.ts'], { cwd });
  await client.create(CustomResourceDefinition, JSON.parse(printed.stdout) as CustomResourceDefinition);
  await expect.poll(() => client.list(CronTab), patience).toMatchObject({ items: [] });
  for (const document of parseAllDocuments(tutorialFiles.get('deploy.yaml')!))
    await server.create(document.toJSON(), namespace);
  const key = { namespace, name: 'hello' };
  await client.create(CronTab, { ...(parse(tutorialFiles.get('hello.yaml')!) as CronTab), metadata: key });

  const kubeconfig = join(server.directory, 'controller-kubeconfig');
  const account = JSON.parse(readFileSync(join(server.directory, 'kubeconfig'), 'utf8'));
  account.users[0].user.as = `system:serviceaccount:${namespace}:crontab-controller`;
  account.contexts[0].context.namespace = namespace;
  writeFileSync(kubeconfig, JSON.stringify(account));
  const asAccount = connect(await loadClusterConfig([kubeconfig]));
  onTestFinished(() => asAccount.close());
  await expect(asAccount.list(CronTab)).rejects.toMatchObject({ reason: 'Forbidden' });

  const start = () => {
    const args = JSON.parse(/^CMD (.*)$/m.exec(tutorialFiles.get('image/Dockerfile')!)![1]!).slice(1);
    const env = { KUBECONFIG: kubeconfig };
    const program = execa(process.execPath, args, { cwd: image, env, extendEnv: false, reject: false });
    onTestFinished(() => void program.kill('SIGKILL'));
    return program;
  };
  const first = start();
  const reasons = async () => (await client.list(Event, { namespace })).items.map(({ reason }) => reason);
  await expect.poll(reasons, patience).toContain('JobCreated');
  expect((await client.get(Job, key)).spec.replicas).toBe(1);
  first.kill('SIGKILL');
  expect((await first).stderr).toMatch(/ info: leading [\s\S]* info: created the job key=team\/hello/);

  const schedules = async () =>
    (await client.get(ConfigMap, { namespace, name: 'crontab-schedules' })).data ?? {};
  await client.delete(CronTab, key);
  expect(await schedules()).toEqual({ hello: '*/5 * * * *' });
  // This spares the next process the wait for the Lease to expire.
  await client.delete(Lease, { namespace, name: 'crontab-controller' });
  const second = start();
  await expect.poll(async () => (await client.list(CronTab)).items, patience).toEqual([]);
  expect(await schedules()).toEqual({});
  second.kill('SIGINT');
  const { exitCode, stderr } = await second;
  expect(stderr).not.toMatch(/ (warning|error): /);
  expect(exitCode).toBe(0);
});
