// @module-tag ci
/** Runs the real API server under the real supervisor, with a bug that makes one request hang. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { identify, signal } from '../../cluster/host/process-identity.ts';
import { readComponents, Supervisor } from '../../cluster/supervisor.ts';
import { systemClock } from '../../lib/clock.ts';
import { ignore, silentLogger } from '../../lib/logger.ts';
import { builtScript } from '../e2e/built-command.ts';
import { writePki } from '../kit/api-server-process.ts';
import { eventually } from '../kit/eventually.ts';
import { linux, needs } from '../kit/prerequisites.ts';
import { adminAgent, send, testAuthority } from '../kit/test-authority.ts';

const timeoutMs = 240_000;
const bug = `const { parse } = JSON;
JSON.parse = (text, reviver) => {
  if (text === '{"hang":1}') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  return parse(text, reviver);
};`;

test('a hung API server is replaced, and the log names the request', {
  ...needs(linux),
  timeout: 2 * timeoutMs,
}, async () => {
  const scratch = await mkdtemp(join(tmpdir(), 'gantry-hung-'));
  const home = { partsFile: join(scratch, 'parts.json'), heartbeats: join(scratch, 'heartbeats') };
  const [logFile, bugFile] = [join(scratch, 'log'), join(scratch, 'bug.cjs')];
  const errors: object[] = [];
  const logger = { ...silentLogger, error: (fields: object) => void errors.push(fields) };
  const supervisor = new Supervisor(home, { clock: systemClock, logger, self: identify(process.pid)! });
  const authority = await testAuthority();
  const agent = adminAgent(authority);
  onTestFinished(async () => {
    agent.destroy();
    await supervisor.stop();
    for (const part of Object.values((await readComponents(home)).parts)) signal(part, 'SIGKILL');
    await rm(scratch, { recursive: true, force: true });
  });
  await writePki(scratch, authority);
  await writeFile(bugFile, bug);
  const args = [
    ...['--require', bugFile, builtScript('api/server/main')],
    ...['--store', 'memory', '--port', '0', '--pki-dir', scratch],
  ];
  await supervisor.start([{ name: 'apiserver', command: process.execPath, args, logFile }]);
  const portOf = (start: number) =>
    eventually(
      'the server listens',
      async () => (await readFile(logFile, 'utf8')).match(/(?<="port":)\d+/g)?.[start],
      timeoutMs,
    );

  const path = '/api/v1/namespaces/default/configmaps';
  const first = { agent, path, port: await portOf(0), headers: { 'content-type': 'application/json' } };
  (await send(first)).resume();
  await send({ ...first, method: 'POST', path: `${path}?dryRun=All` }, '{"hang":1}').catch(ignore);
  expect((await send({ agent, path, port: await portOf(1) })).statusCode).toBe(200);
  expect(errors[0]).toMatchObject({ requests: [expect.stringMatching(`^POST ${path} by \\S+$`)] });
});
