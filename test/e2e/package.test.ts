// @module-tag ci
/**
 * Tests the npm package as users get it: packed, installed by npm in an empty folder, and used there. The
 * controller is read from docs/extending/sdk.md and compiled in a project created by `tsc --init`.
 */
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { execa, type ResultPromise } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { writeTutorialFiles } from '../docs/controller-project.ts';
import { codeBlocksIn } from '../docs/manual.ts';
import { eventually } from '../kit/eventually.ts';
import { offlineUnlessIsolated, withRegistries } from '../kit/isolated-network.ts';
import { needs } from '../kit/prerequisites.ts';
import { root, textOf } from '../structure/source-tree.ts';
import { LocalCluster, startTimeout } from './local-cluster.ts';
import { node20 } from './previous-release.ts';

const scratch = mkdtempSync(join(tmpdir(), 'gantry-package-'));
const folder = (name: string): string => {
  const path = join(scratch, name);
  mkdirSync(path, { recursive: true });
  return path;
};
const npmFlags = ['--no-audit', '--no-fund', '--loglevel=error', '--prefer-offline'];
// Linux shares the CPU among sessions, and every component of a cluster has its own. In the one session of all test
// processes, npm gets so little that an installation can reach its timeout.
const npm = (cwd: string, ...args: string[]) =>
  withRegistries(['npm', ...args, ...npmFlags], { cwd, detached: true });

let archive = '';
const build = (): number => statSync(join(root, 'dist')).ino;
let buildBefore = 0;
beforeAll(async () => {
  // Builds only if the build is stale: other test files are copying and running dist/ meanwhile.
  await execa(join(root, 'gantry'), ['version', '--client']);
  buildBefore = build();
  await npm(root, 'pack', '--pack-destination', scratch);
  archive = join(scratch, readdirSync(scratch).find((name) => name.endsWith('.tgz')) ?? 'missing.tgz');
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

it('packing does not replace dist/, which running clusters use', () => {
  expect(build()).toBe(buildBefore);
});

/** Copies this checkout, including uncommitted changes, into a repository that npm can clone. */
async function repository(): Promise<string> {
  const copy = folder('repository');
  const { stdout } = await execa('git', ['ls-files', '-co', '--exclude-standard'], { cwd: root });
  const tracked = new Set(stdout.split('\n'));
  const isWanted = (path: string) =>
    tracked.has(path) || path === '' || [...tracked].some((file) => file.startsWith(`${path}/`));
  cpSync(root, copy, { recursive: true, filter: (source) => isWanted(relative(root, source)) });
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
  for (const args of [
    ['init', '-q'],
    ['add', '-A'],
    [...author, 'commit', '-qm', 'all'],
  ])
    await execa('git', args, { cwd: copy });
  return copy;
}

/** Starts the cluster with an installed `gantry`, in the directory `cwd`. */
async function expectQuickstart(
  cluster: LocalCluster,
  [command = '', ...args]: string[],
  cwd: string,
): Promise<void> {
  cpSync(join(root, 'manifests/quickstart.yaml'), join(cwd, 'quickstart.yaml'));
  const flags = ['--name', cluster.name, '--nodes', '1', '-f', 'quickstart.yaml', ...offlineUnlessIsolated];
  const env = { ...cluster.environment, HOME: process.env['HOME'] };
  const { stdout } = await execa(command, [...args, 'up', ...flags, ...startTimeout(flags)], { cwd, env });
  expect(stdout).toMatch(/web-0-0\s+1\/1\s+Running/);
}

describe.each([
  {
    way: 'a tarball for all users (-g)',
    install: async (project: string) => {
      await npm(project, 'install', '-g', '--prefix', project, archive);
      return [join(project, 'bin/gantry')];
    },
  },
  {
    way: 'npx',
    install: async (project: string) => {
      const args = [...npmFlags, '--yes', '--package', archive, 'gantry'];
      await withRegistries(['npx', ...args, 'version', '--client'], { cwd: project });
      // The cluster starts without a network, so npx must now use its cache.
      return ['npx', '--offline', ...args];
    },
  },
  {
    way: 'a git address',
    install: async (project: string) => {
      await npm(project, 'install', `git+file://${await repository()}`);
      return [join(project, 'node_modules/.bin/gantry')];
    },
  },
])('gantry installed from $way', ({ way, install }) => {
  const cluster = new LocalCluster('package');
  afterAll(() => cluster.remove());

  // Installing from git also installs the development tools and compiles the types, which takes minutes on a busy machine.
  it('runs the quickstart in an empty folder', { tags: ['release'], timeout: 1_100_000 }, async () => {
    const project = folder(way.replace(/\W+/g, '-'));
    await expectQuickstart(cluster, await install(project), project);
  });
});

/** The first two TypeScript code blocks of the SDK page are a controller and the program that runs it. */
const [source = '', program = ''] = codeBlocksIn(textOf('docs/extending/sdk.md'))
  .filter(({ language, code }) => language === 'ts' && code.startsWith('import '))
  .map(({ code }) => code);

const testOfController = `
import { ConfigMap, ControllerRuntime, Job } from 'gantry';
import { testCluster } from 'gantry/testing';
import { settingsController } from './settings-controller.js';

const cluster = await testCluster();
const runtime = new ControllerRuntime({ ...cluster, component: 'settings' }).add(settingsController);
const started = runtime.start();
await cluster.until(() => runtime.hasSynced);
await started;
const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
await cluster.client.create(Job, { metadata: { namespace: 'default', name: 'web' }, spec: { template } });
const maps = await cluster.until(async () => {
  const { items } = await cluster.client.list(ConfigMap, { namespace: 'default' });
  return items.length > 0 ? items : undefined;
});
console.log(maps.map(({ metadata }) => metadata.name));
await runtime.stop({ graceMs: 0 });
await cluster.stop();
`;

describe('a project with the tarball as a dependency, created by tsc --init', () => {
  const project = folder('controller');
  const cluster = new LocalCluster('sdk');
  const compiler = join(root, 'node_modules/.bin/tsc');
  let running: ResultPromise | undefined;

  beforeAll(async () => {
    writeFileSync(join(project, 'package.json'), JSON.stringify({ name: 'settings', type: 'module' }));
    await npm(project, 'install', archive, '@types/node@26');
    await execa(compiler, ['--init'], { cwd: project });
    writeFileSync(join(project, 'settings-controller.ts'), source);
  });
  afterAll(async () => {
    running?.kill('SIGTERM');
    await running;
    await cluster.remove();
  });

  it("compiles the SDK page's controller, but not with a misspelt field", async () => {
    const wrong = join(project, 'wrong.ts');
    writeFileSync(wrong, source.replace('job.spec.replicas', 'job.spec.replcas'));
    const { stdout } = await execa(compiler, ['--noEmit'], { cwd: project, reject: false, lines: true });
    rmSync(wrong);
    expect(stdout).toEqual([expect.stringMatching(/^wrong\.ts.*Property 'replcas' does not exist/)]);
  });

  it("compiles with the page's program and a test, with all types checked", async () => {
    writeFileSync(join(project, 'main.ts'), program);
    writeFileSync(join(project, 'controller-test.ts'), testOfController);
    const flags = ['--types', 'node', '--skipLibCheck', 'false', '--outDir', 'built'];
    await execa(compiler, flags, { cwd: project });
  });

  it(
    'passes its test under Node.js 20, on which controllers for earlier releases run',
    needs(node20),
    async () => {
      const { stdout } = await execa(node20.path, ['built/controller-test.js'], { cwd: project });
      expect(stdout).toBe("[ 'web-settings' ]");
    },
  );

  it('tests the controller in process with gantry/testing', async () => {
    const { stdout } = await execa('node', ['built/controller-test.js'], { cwd: project });
    expect(stdout).toBe("[ 'web-settings' ]");
  });

  it('compiles the controller tutorial, with its own settings and with stricter ones, and passes its test', async () => {
    const cwd = folder('controller/tutorial');
    writeTutorialFiles(cwd);
    await execa(compiler, ['--declaration', '--exactOptionalPropertyTypes', '--skipLibCheck', 'false'], {
      cwd,
    });
    await execa('node', ['--test', 'built/crontab-controller.test.js'], { cwd });
    rmSync(cwd, { recursive: true });
  });

  it('runs the quickstart in an empty folder', () =>
    expectQuickstart(cluster, [join(project, 'node_modules/.bin/gantry')], folder('empty')));

  it("runs the controller, which creates a job's ConfigMap, and recreates it after deletion", async () => {
    running = execa('node', ['built/main.js'], { cwd: project, reject: false, env: cluster.environment });
    await cluster.succeed('apply', '-f', 'manifests/01-service.yaml');
    const settings = async (path: string): Promise<string> => {
      const what = ['configmap', 'hello-settings', '-o', `jsonpath={${path}}`];
      const { exitCode, stdout } = await cluster.gantry(['get', ...what]);
      return exitCode === 0 ? stdout : '';
    };
    await eventually('settings of two replicas', async () => (await settings('.data.replicas')) === '2');
    const uid = await settings('.metadata.uid');
    await cluster.succeed('delete', 'configmap', 'hello-settings');
    await eventually('other settings', async () => ![uid, ''].includes(await settings('.metadata.uid')));
  });
});
