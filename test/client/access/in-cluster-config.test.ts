import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Credentials } from '../../../client/access/credentials.ts';
import { inClusterConfig } from '../../../client/access/in-cluster-config.ts';
import { VirtualClock } from '../../../lib/clock.ts';

const env = { KUBERNETES_SERVICE_HOST: 'fd00::1', KUBERNETES_SERVICE_PORT: '7443' };
let directory: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-account-'));
  for (const [file, text] of Object.entries({ 'ca.crt': 'CA', namespace: 'team-a\n', token: 'first\n' }))
    await writeFile(join(directory, file), text);
});
afterAll(() => rm(directory, { recursive: true }));

test('inClusterConfig reads the environment and service account files of a task, and returns undefined outside a task', async () => {
  expect(await inClusterConfig({ env, directory })).toEqual({
    server: 'https://[fd00::1]:7443',
    ca: 'CA',
    caFile: join(directory, 'ca.crt'),
    namespace: 'team-a',
    tokenFile: join(directory, 'token'),
  });
  expect(await inClusterConfig({ env: {}, directory })).toBeUndefined();
  expect(await inClusterConfig({ env, directory: join(directory, 'nowhere') })).toBeUndefined();
});

test('the client reloads a rotated token file within a minute', async () => {
  const clock = new VirtualClock();
  const credentials = new Credentials({ tokenFile: join(directory, 'token') }, clock);
  const authorization = async () => (await credentials.current()).headers['authorization'];
  expect(await authorization()).toBe('Bearer first');
  await writeFile(join(directory, 'token'), 'second\n');
  expect(await authorization()).toBe('Bearer first');
  await clock.advance(60_000);
  expect(await authorization()).toBe('Bearer second');
  await rm(join(directory, 'token'));
  await clock.advance(60_000);
  await expect(authorization()).rejects.toThrow(/cannot read token file/);
});
