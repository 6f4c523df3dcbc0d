import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { matchesBranch } from '../../../operations/apps/deployer/decide.ts';
import { webhookServer } from '../../../operations/apps/deployer/webhook.ts';

test('the webhook accepts the proofs of GitHub, Gitea and GitLab, and nothing else', async () => {
  let pushes = 0;
  const server = webhookServer({ secret: () => 'shared', onPush: () => pushes++ });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const body = '{"ref": "refs/heads/main"}';
  const sign = (key: string, text = body) => createHmac('sha256', key).update(text).digest('hex');
  const statusWith = async (headers: object) =>
    (await fetch(url, { method: 'POST', body, headers: { ...headers } })).status;
  for (const headers of [
    { 'X-Hub-Signature-256': `sha256=${sign('shared')}` },
    { 'X-Gitea-Signature': sign('shared') },
    { 'X-Gitlab-Token': 'shared' },
  ])
    expect(await statusWith(headers)).toBe(202);
  for (const headers of [
    {},
    { 'X-Gitlab-Token': '' },
    { 'X-Gitea-Signature': sign('other') },
    { 'X-Hub-Signature-256': `sha256=${sign('shared', '{}')}` },
  ])
    expect(await statusWith(headers)).toBe(401);
  expect([(await fetch(url)).status, pushes]).toEqual([405, 3]);
});

test.each([
  ['feature/*', 'feature/a/b', true],
  ['feature/*', 'my-feature/a', false],
  ['*', 'any', true],
  ['staging', 'staging-2', false],
  ['a*b*b', 'ab', false],
  ['*-preview', 'x-preview', true],
])('the pattern %s matches the branch %s: %s', (pattern, branch, expected) => {
  expect(matchesBranch(pattern, branch)).toBe(expected);
});
