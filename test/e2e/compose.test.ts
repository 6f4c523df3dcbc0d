// @module-tag ci
/** From a folder with a Dockerfile and a Compose file to a URL that answers, and on to the next release. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { directoryWith, writeFiles } from '../operations/compose/projects.ts';
import { LocalCluster } from './local-cluster.ts';

it('gantry up builds, migrates and serves a Compose project', needs(root, program('buildah')), async () => {
  const cluster = new LocalCluster('compose', { alwaysStartsProgram: true });
  onTestFinished(() => cluster.remove());
  const directory = directoryWith({
    'registries.conf': '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
  });
  // The base image must come from the nodes.
  cluster.environment['CONTAINERS_REGISTRIES_CONF'] = join(directory, 'registries.conf');
  cpSync(join(import.meta.dirname, 'compose-app'), directory, { recursive: true });
  const file = join(directory, 'compose.yaml');

  const { stdout, stderr } = await cluster.up('--nodes', '1', '--wait', '110s', '-f', file);
  expect(stderr.match(/\w+(?=: the image keeps data in "\/data")/g)).toEqual(['web']);
  expect(stderr.match(/\w+(?=: Gantry does not run the image's HEALTHCHECK)/g)).toEqual(['web', 'migrate']);
  const [, url = ''] = /^web +(http:\/\/localhost:\d+)$/m.exec(stdout) ?? [];
  expect(url, stdout).not.toBe('');
  const page = async (): Promise<string> =>
    (await fetch(url, { signal: AbortSignal.timeout(10_000) })).text();
  expect(await page()).toBe('hello seeded schema 1 by 70\n');
  expect((await cluster.succeed('apply', '-f', file)).stdout).toMatch(/^(\S+ unchanged\n?)+$/);

  writeFiles(directory, { 'migrate.sh': 'echo schema 2 >> /data/schema', 'greeting.txt': 'hi\n' });
  await cluster.succeed('apply', '-f', file, '--wait');
  await eventually(
    'the new release answers',
    async () => (await page().catch(() => '')) === 'hi seeded schema 1 by 70 schema 2\n',
  );

  await cluster.succeed('delete', '-f', file);
  expect((await cluster.succeed('get', 'jobs,pvc', '-o', 'name')).stdout).toBe('persistentvolumeclaim/data');
});
