// @module-tag ci
/**
 * Tests the commit statuses of a deployer. A small server stands in for GitHub and GitLab, which cannot run here;
 * commit-status-gitea.test.ts uses a real one.
 */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { conditionTypes } from '../../../api/kinds/applications/application-state.ts';
import { Application, Secret } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { readAll } from '../../../lib/read-all.ts';
import { statusApiOf } from '../../../operations/apps/deployer/commit-status-api.ts';
import { eventually } from '../../kit/eventually.ts';
import { shop, startPreviews, statusRig } from './commit-status-rig.ts';

const token = 'very-secret-token';

describe('the address of the API', () => {
  const apiOf = (url: string, settings: Record<string, string>) =>
    statusApiOf(
      url,
      Object.fromEntries(
        Object.entries(settings).map(([key, value]) => [`commit-status-${key}`, btoa(value)]),
      ),
    );

  test.each([
    ['https://github.com/team/shop.git', {}, 'https://api.github.com/repos/team/shop'],
    ['git@github.com:team/shop.git', {}, 'https://api.github.com/repos/team/shop'],
    ['ssh://git@ssh.github.com:443/team/shop', {}, 'https://api.github.com/repos/team/shop'],
    ['https://acme.ghe.com/team/shop', { provider: 'github' }, 'https://api.acme.ghe.com/repos/team/shop'],
    ['git@git.test:team/shop.git', { provider: 'github' }, 'https://git.test/api/v3/repos/team/shop'],
    ['git@gitlab.com:a/b/shop.git', {}, 'https://gitlab.com/api/v4/projects/a%2Fb%2Fshop'],
    [
      'https://git.test/lab/a/b/shop.git',
      { provider: 'gitlab', url: 'https://git.test/lab/' },
      'https://git.test/lab/api/v4/projects/a%2Fb%2Fshop',
    ],
    [
      'ssh://git@git.test:2222/lab/shop.git',
      { provider: 'gitlab', url: 'https://web.test/lab' },
      'https://web.test/lab/api/v4/projects/lab%2Fshop',
    ],
    [
      'http://git.test:3000/tea/team/shop.git/',
      { provider: 'gitea' },
      'http://git.test:3000/tea/api/v1/repos/team/shop',
    ],
    [
      'ssh://git@git.test:2222/team/shop.git',
      { provider: 'gitea' },
      'https://git.test/api/v1/repos/team/shop',
    ],
  ])('of %s with %j is %s', (url, settings, expected) => {
    expect(apiOf(url, { token, ...settings })?.statusesUrl).toBe(`${expected}/statuses/`);
  });

  test.each([
    [{ token }, 'set commit-status-provider'],
    [{ token, provider: 'constructor' }, 'set commit-status-provider'],
    [{ provider: 'gitea' }, 'needs a token'],
    [{ tokne: token }, 'unknown key commit-status-tokne'],
    [{ token, provider: 'gitea', url: 'git.test' }, 'must be the URL of the server'],
  ])('is refused for the settings %j', (settings, message) => {
    expect(() => apiOf('https://git.test/team/shop.git', settings)).toThrow(message);
  });
});

describe('a deployer', () => {
  let rig: Awaited<ReturnType<typeof statusRig>>;
  let forge: Server;
  let forgeUrl: string;
  let requests: { path: string; headers: IncomingHttpHeaders; body: Record<string, string> }[];
  let answer: (response: ServerResponse) => void;
  const reply =
    (code: number, message = '', headers = {}) =>
    (response: ServerResponse) =>
      void response.writeHead(code, headers).end(JSON.stringify({ message }));
  /** Returns the statuses since the last call. */
  const posted = () => requests.splice(0).map(({ path, body }) => [path.slice(-40), body['state']]);
  const problem = async () =>
    conditionOf((await rig.read()).status.conditions, conditionTypes.commitStatus)?.message;
  const configure = (provider: string) =>
    rig.setKeys({
      'commit-status-token': token,
      'commit-status-provider': provider,
      'commit-status-url': forgeUrl,
    });
  const push = (tag: string) => rig.git.push(shop(tag));

  beforeEach(async () => {
    requests = [];
    answer = reply(201);
    forge = createServer(async (request, response) => {
      const body = JSON.parse((await readAll(request)).toString());
      requests.push({ path: request.url ?? '', headers: request.headers, body });
      answer(response);
    });
    await once(forge.listen(0, '127.0.0.1'), 'listening');
    forgeUrl = `http://127.0.0.1:${(forge.address() as AddressInfo).port}`;
    rig = await statusRig();
    await rig.create('--secret git --previews feature/*');
  });
  afterEach(async () => {
    forge.close().closeAllConnections();
    await rig.stop();
  });

  test('posts nothing without the key, then only for the newest commit, and forgets all without the key', async () => {
    await push('1');
    await rig.run();
    const commit = await push('2');
    await rig.run();
    await rig.report();
    expect((await rig.read()).status.commitStatuses).toBeUndefined();
    await configure('github');
    await rig.report();
    expect(requests).toMatchObject([
      {
        path: `/api/v3/repos/team/shop/statuses/${commit}`,
        headers: { authorization: `Bearer ${token}`, 'user-agent': 'gantry-deployer' },
        body: {
          state: 'success',
          context: 'gantry/default/shop',
          description: 'Release 2 succeeded',
          target_url: 'http://shop.example.com',
        },
      },
    ]);
    await rig.setKeys({});
    await rig.report();
    expect((await rig.read()).status.commitStatuses).toBeUndefined();
  });

  test('posts each state once, also after a restart, and no text of an error', async () => {
    await configure('github');
    const good = await push('1');
    await rig.report();
    await rig.run();
    await rig.report();
    await rig.restart();
    await rig.report();
    expect(posted()).toEqual([
      [good, 'pending'],
      [good, 'success'],
    ]);
    await push('bad');
    await rig.run();
    await rig.report();
    await rig.git.push({ 'shop.json': '{"password": hunter2' });
    await rig.run();
    await rig.report();
    expect(requests.map(({ body }) => [body['state'], body['description']])).toEqual([
      ['failure', 'Release 2 was rolled back; see gantry app history shop -n default'],
      ['failure', 'Release 3 was rejected; see gantry app history shop -n default'],
    ]);
  });

  test('that is killed while it posts leaves no commit pending, and delays no release', async () => {
    await configure('gitlab');
    const first = await push('1');
    answer = () => {};
    const killed = new AbortController();
    const reporting = rig.report(killed.signal).catch(() => {});
    await eventually('the status arrives', () => requests.length === 1);
    const second = await push('2');
    expect((await rig.run()).releases).toMatchObject([{ commit: second, phase: 'Succeeded' }]);
    killed.abort();
    await reporting;
    expect(requests[0]).toMatchObject({
      path: `/api/v4/projects/team%2Fshop/statuses/${first}`,
      headers: { 'private-token': token },
      body: { ref: 'main' },
    });
    answer = reply(201);
    await rig.restart();
    await rig.report();
    expect(posted()).toEqual([
      [first, 'running'],
      [second, 'success'],
      [first, 'canceled'],
    ]);
  });

  test("takes GitLab's refusal to repeat a running status for success", async () => {
    await configure('gitlab');
    await push('1');
    answer = reply(400, 'Cannot transition status via :run from :running');
    expect([await rig.report(), await problem()]).toEqual([undefined, undefined]);
    expect((await rig.read()).status.commitStatuses).toMatchObject([{ state: 'Pending', posted: true }]);
  });

  test('retries during an outage, for ten minutes at most, and shows the outage until it ends', async () => {
    await configure('github');
    await push('1');
    await rig.run();
    answer = reply(503, `down for ${token}`);
    let waitedMs = 0;
    for (let delayMs = await rig.report(); delayMs !== undefined; delayMs = await rig.report()) {
      expect(await rig.report()).toBe(delayMs);
      await rig.clock.advance(delayMs);
      waitedMs += delayMs;
    }
    expect([posted().length, waitedMs]).toEqual([7, 315_000]);
    expect(await problem()).toContain('answered 503 (down for ***)');
    expect((await rig.gantry('app list')).out).toContain('cannot post commit statuses');
    answer = reply(201);
    await rig.restart();
    expect([await rig.report(), posted().length, await problem()]).toEqual([undefined, 1, undefined]);
  });

  test('follows no redirect, and does not wait for a server that refuses the token', async () => {
    await configure('gitea');
    await push('1');
    answer = reply(307, '', { location: `${forgeUrl}/elsewhere` });
    expect([await rig.report(), posted().length]).toEqual([undefined, 1]);
    expect(await problem()).toContain('redirects are not followed');
    answer = reply(401, 'Bad credentials');
    await configure('github');
    expect(await rig.report()).toBeUndefined();
    expect(await problem()).toContain('check that commit-status-token may write');
  });

  test("reports for a preview, which has no token and chooses neither the commit nor the status's name", async () => {
    await configure('github');
    const main = await push('1');
    await rig.git.git('checkout', '-b', 'feature/login');
    const commit = await push('2');
    const previews = await startPreviews(rig);
    onTestFinished(previews.stop);
    const namespace = await previews.namespace();
    const copy = await rig.client.get(Secret, { namespace, name: 'git' });
    expect(Object.keys(copy.data ?? {})).toEqual(['password']);
    await rig.report();
    expect(posted()).toEqual([
      [main, 'success'],
      [commit, 'pending'],
    ]);
    await (await rig.newDeployer(namespace)).run();
    const body = { status: { urls: ['javascript:alert(1)', 'http://feature-login.shop.example.com'] } };
    await rig.client.patch(
      Application,
      { namespace, name: 'shop' },
      { type: 'merge', body },
      { subresource: 'status' },
    );
    await rig.report();
    expect(requests.splice(0)).toMatchObject([
      {
        path: expect.stringContaining(commit),
        body: {
          state: 'success',
          context: 'gantry/default/shop/preview',
          target_url: 'http://feature-login.shop.example.com',
        },
      },
    ]);
    const last = await push('3');
    await rig.report();
    await rig.git.git('push', 'origin', '--delete', 'feature/login');
    answer = reply(422, 'No commit found');
    await rig.report();
    expect([posted(), await problem()]).toEqual([
      [
        [last, 'pending'],
        [last, 'error'],
      ],
      undefined,
    ]);
    expect((await rig.read()).status.commitStatuses).toMatchObject([{ commit: main }]);
  });
});
