/** The deployer's clone, with the real git. */
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { GitSource } from '../../../api/kinds/applications/application-shapes.ts';
import type { AppAccess } from '../../../operations/apps/app-access.ts';
import { GitRepository } from '../../../operations/apps/deployer/git-repository.ts';
import { runTool } from '../../../operations/apps/render/run-tool.ts';
import { GitServer, gitEnvironment } from '../../kit/git-server.ts';

const env = { PATH: process.env['PATH'], ...gitEnvironment };
const { signal } = new AbortController();

let server: GitServer;
beforeAll(async () => {
  server = await GitServer.start();
});
afterAll(() => server.stop());

async function follow(name: string) {
  const git = await server.repository(name);
  const home = await mkdtemp(join(server.directory, 'work-'));
  const repository = new GitRepository(home, env);
  const checkOut = () =>
    repository.checkOut({ signal } as AppAccess, { url: git.url } as GitSource, 'refs/heads/main');
  const files = () => readdirSync(repository.directory, { recursive: true }).sort();
  return { git, home, repository, checkOut, files };
}

it('a timeout ends git and its helper, although the server never answers', async () => {
  const stalled = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void stalled.close());
  await once(stalled, 'listening');
  const closed: Promise<unknown>[] = [];
  stalled.on('connection', (socket: Socket) => closed.push(once(socket.resume(), 'close')));
  const url = `http://127.0.0.1:${(stalled.address() as AddressInfo).port}/shop.git`;
  await expect(
    runTool({ directory: server.directory, env, signal }, ['git', 'ls-remote', url], 500),
  ).rejects.toThrow('git ls-remote: no result after 0.5 s');
  await Promise.all(closed);
});

it('the error about a missing program names the command that provides it', async () => {
  await expect(
    runTool({ directory: server.directory, env: { PATH: server.directory }, signal }, ['helm', 'version']),
  ).rejects.toThrow("'micromamba install -c conda-forge kubernetes-helm'");
});

// Public case 79
it('a checkout has no .git, also in its submodules, which follow the commit', async () => {
  const library = await server.repository('library');
  await library.push({ old: '1' });
  const { git, repository, checkOut, files } = await follow('parent');
  await git.git('submodule', 'add', library.url, 'a library');
  await git.push({ 'key.age': '' });
  await checkOut();
  expect(files()).toEqual(['.gitmodules', 'a library', 'a library/old', 'key.age']);
  expect(await repository.files(signal, '*.age')).toEqual(['key.age']);

  await library.push({ old: undefined, new: '2' });
  await git.git('submodule', 'update', '--remote');
  const commit = await git.push({ 'key.age': undefined });
  expect(await checkOut()).toMatchObject({ commit });
  expect(files()).toEqual(['.gitmodules', 'a library', 'a library/new']);

  await git.git('rm', 'a library');
  await git.push({ '.gitmodules': undefined, readme: '' });
  await checkOut();
  expect(files()).toEqual(['readme']);
});

it("the clone and Helm's downloads are dropped after ten checkouts", async () => {
  const { git, home, repository, checkOut } = await follow('busy');
  const cache = join(home, '.cache/helm');
  const has = async (commit: string) =>
    !(await execa('git', ['cat-file', '-e', commit], { cwd: repository.directory, reject: false })).failed;
  const first = await git.push({ version: '1' });
  await checkOut();
  mkdirSync(cache, { recursive: true });
  await git.push({ version: '2' });
  for (let count = 2; count <= 10; count++) await checkOut();
  expect([await has(first), existsSync(cache)]).toEqual([true, true]);
  await checkOut();
  expect([await has(first), existsSync(cache)]).toEqual([false, false]);
  expect(readFileSync(join(repository.directory, 'version'), 'utf8')).toBe('2');
});
