// @module-tag ci
/** The API server as a process. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { ApiServerProcess } from '../../kit/api-server-process.ts';
import { patience } from '../../kit/eventually.ts';
import { configMapDraft, configMaps } from './test-server.ts';

test('the server exits when its store can no longer write, and a restart keeps all acknowledged writes', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-broken-store-'));
  const flags = ['--store', `embedded:${directory}`];
  const server = await ApiServerProcess.start(flags);
  const isCreated = (index: number): Promise<boolean> => {
    const body = JSON.stringify(configMapDraft(`m${index}`, { a: 'x'.repeat(100_000) }));
    return server.request({ method: 'POST', path: configMaps, body }).then(
      ({ status }) => status === 201,
      () => false,
    );
  };
  // Limit the file size, so that writes fail although the disk has free space.
  await execa('prlimit', ['--pid', String(server.pid), '--fsize=1000000']);
  let created = 0;
  while (await isCreated(created)) created++;
  await isCreated(created);
  await expect.poll(() => server.alive, patience).toBe(false);
  await server.stop();

  const next = await ApiServerProcess.start(flags);
  const { body } = await next.request({ path: configMaps });
  expect(JSON.parse(body).items.length).toBeGreaterThanOrEqual(created);
  await next.stop();
  await rm(directory, { recursive: true, force: true });
});
