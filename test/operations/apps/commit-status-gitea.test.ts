// @module-tag release
/** Tests commit statuses with a real Gitea, which serves a private repository under a subpath. */

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { conditionTypes } from '../../../api/kinds/applications/application-state.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { giteaLogin, giteaProgram } from '../../kit/gitea.ts';
import { howToInstall, needs } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { shop, startPreviews, statusRig } from './commit-status-rig.ts';

const gitea = { isMet: existsSync(giteaProgram), reason: `Gitea is not installed; ${howToInstall} release` };
const { user, password } = giteaLogin;

/** Returns the URL of a proxy that serves Gitea under /git. Both end with the test. */
async function startUnderSubpath(): Promise<string> {
  const [port, proxyPort] = await freePorts(2);
  const url = `http://127.0.0.1:${proxyPort}/git`;
  const home = scratchPath('gantry-gitea-');
  await mkdir(home, { recursive: true });
  await writeFile(
    join(home, 'app.ini'),
    `RUN_USER = ${userInfo().username}\nI_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]\nHTTP_ADDR = 127.0.0.1\nHTTP_PORT = ${port}\nROOT_URL = ${url}/\nOFFLINE_MODE = true\nDISABLE_SSH = true
[database]\nDB_TYPE = sqlite3
[security]\nINSTALL_LOCK = true
[cron.update_checker]\nENABLED = false\n`,
  );
  const run = (...args: string[]) =>
    execa(
      'setpriv',
      ['--pdeathsig', 'KILL', giteaProgram, '-w', home, '-c', join(home, 'app.ini'), ...args],
      {
        env: { HOME: home },
      },
    );
  await run('migrate');
  const login = [`--username=${user}`, `--password=${password}`, `--email=${user}@example.com`];
  await run('admin', 'user', 'create', ...login, '--must-change-password=false');
  const server = run('web');
  const ended = server.catch(() => {});
  const proxy = createServer((incoming, response) => {
    const { method, headers, url: path = '' } = incoming;
    if (!path.startsWith('/git/')) return void response.writeHead(404).end();
    const forwarded = request({ host: '127.0.0.1', port, method, headers, path: path.slice(4) }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    incoming.pipe(forwarded.on('error', () => response.destroy()));
  });
  onTestFinished(async () => {
    proxy.close().closeAllConnections();
    server.kill('SIGKILL');
    await ended;
    await rm(home, { recursive: true, force: true });
  });
  await once(proxy.listen(proxyPort, '127.0.0.1'), 'listening');
  await eventually('Gitea answers', async () => (await fetch(`${url}/api/healthz`)).ok);
  return url;
}

test("Gitea shows each commit's status and its preview's URL", needs(gitea), async () => {
  const url = await startUnderSubpath();
  async function api<T>(path: string, body?: object): Promise<T> {
    const headers = {
      authorization: `Basic ${btoa(`${user}:${password}`)}`,
      'content-type': 'application/json',
    };
    const response = await fetch(`${url}/api/v1${path}`, {
      headers,
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
    expect(response.ok).toBe(true);
    return (await response.json()) as T;
  }
  const tokenFor = async (scope: string) =>
    (await api<{ sha1: string }>(`/users/${user}/tokens`, { name: scope, scopes: [scope] })).sha1;
  const statusesOf = async (commit: string) =>
    (await api<{ id: number }[]>(`/repos/${user}/shop/statuses/${commit}`)).sort(
      (left, right) => left.id - right.id,
    );
  await api('/user/repos', { name: 'shop', private: true, default_branch: 'main' });
  const [reader, writer] = [await tokenFor('read:repository'), await tokenFor('write:repository')];
  const rig = await statusRig();
  const previews = await startPreviews(rig);
  onTestFinished(async () => {
    await previews.stop();
    await rig.stop();
  });
  const repository = `${url}/${user}/shop.git`;
  await rig.git.git('remote', 'set-url', 'origin', repository.replace('//', `//${user}:${password}@`));
  const keys = { username: user, password: reader, 'commit-status-provider': 'gitea' };
  const problem = async () =>
    conditionOf((await rig.read()).status.conditions, conditionTypes.commitStatus)?.message;

  await rig.setKeys({ ...keys, 'commit-status-token': reader });
  const good = await rig.git.push(shop('1'));
  await rig.create('--secret git --ref main --previews feature/*', repository);
  await rig.report();
  expect(await problem()).toContain('answered 403');
  await rig.setKeys({ ...keys, 'commit-status-token': writer });
  await rig.report();
  await rig.run();
  await rig.report();
  expect(await problem()).toBeUndefined();
  expect(await statusesOf(good)).toMatchObject([
    { status: 'pending', context: 'gantry/default/shop' },
    { status: 'success', description: 'Release 1 succeeded', target_url: 'http://shop.example.com' },
  ]);

  const skipped = await rig.git.push(shop('2'));
  await rig.report();
  const bad = await rig.git.push(shop('bad'));
  await rig.run();
  await rig.report();
  expect(await statusesOf(skipped)).toMatchObject([{ status: 'pending' }, { status: 'warning' }]);
  expect(await statusesOf(bad)).toMatchObject([{ status: 'failure' }]);

  await rig.git.git('checkout', '-b', 'feature/login');
  const branch = await rig.git.push(shop('3'));
  const namespace = await previews.namespace();
  await rig.report();
  await (await rig.newDeployer(namespace)).run();
  await rig.report();
  expect(await statusesOf(branch)).toMatchObject([
    { status: 'pending', context: 'gantry/default/shop/preview' },
    { status: 'success', target_url: 'http://feature-login.shop.example.com' },
  ]);
});
