import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execaSync } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { httpServer, listenOn } from '../../client/transport/http-server.ts';
import { outcomeFile, ReleaseRequests } from '../../nodeagent/release-requests.ts';

const version = '0.1.0+aaaaaaa';

it('the outcome of a previous upgrade attempt is not reported for the next one', async () => {
  const data = mkdtempSync(join(tmpdir(), 'gantry-test-release-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  for (const directory of ['releases', 'logs', 'build']) mkdirSync(join(data, directory));
  writeFileSync(outcomeFile(data), JSON.stringify({ version, state: 'went-back' }));
  // `true` replaces the upgrade program, so the new attempt never writes an outcome.
  const programs = { node: 'true', directory: data };
  const requests = new ReleaseRequests({ machine: [data, data, data], programs });
  const server = httpServer();
  server.addContentTypeParser('*', (_request, _payload, done) => done(null));
  requests.serve(server);
  const port = await listenOn(server, { host: '127.0.0.1', port: 0 });
  onTestFinished(() => server.close());
  const url = `http://127.0.0.1:${port}/release?version=${version.replace('+', '%2B')}`;
  const outcome = async (): Promise<unknown> => (await fetch(url)).json();
  expect(await outcome()).toEqual({ version, state: 'went-back' });
  const { stdout: body } = execaSync('tar', ['-czf', '-', '-C', join(data, 'build'), '.'], {
    encoding: 'buffer',
  });
  expect((await fetch(url, { method: 'PUT', body })).status).toBe(200);
  expect(await outcome()).toEqual({});
});
