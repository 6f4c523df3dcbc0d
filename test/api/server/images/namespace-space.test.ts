/** Runs the collection of one namespace with the real Bash, on a directory laid out as docker-registry's. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { registryFiles, revisionPath } from '../../../../api/kinds/images/registry-names.ts';
import { collectScript } from '../../../../api/server/images/namespace-space.ts';

const hexOf = (text: string): string => createHash('sha256').update(text).digest('hex');
const manifest = JSON.stringify({ layers: [{ digest: `sha256:${hexOf('kept')}` }] });

/** The namespace `own` keeps one image, and has deleted the layers `garbage` and `shared`. */
function setUp() {
  const root = mkdtempSync(join(tmpdir(), 'gantry-test-registry-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const storage = join(root, 'docker/registry/v2');
  const blobPath = (content: string): string =>
    join(storage, 'blobs/sha256', hexOf(content).slice(0, 2), hexOf(content));
  const linkPath = (repository: string, content: string): string => {
    const directory = content === manifest ? '_manifests/revisions' : '_layers';
    return join(storage, 'repositories', repository, directory, 'sha256', hexOf(content));
  };
  for (const content of [manifest, 'kept', 'garbage', 'shared'])
    for (const [directory, file] of [
      [blobPath(content), 'data'],
      [linkPath('own.app', content), 'link'],
    ] as const) {
      mkdirSync(directory, { recursive: true });
      writeFileSync(join(directory, file), content);
    }
  const script = collectScript
    .replace(`cd ${registryFiles.data}`, `cd ${root}`)
    .replace(registryFiles.lock, join(root, 'lock'));
  const keep = `${revisionPath('own', 'app', `sha256:${hexOf(manifest)}`)}\n`;

  /** `afterMove` is a command that runs when the script has moved the unused blobs away. */
  const collect = ({ afterMove = ':', input = `${keep}end\n`, only = [] as string[] } = {}) => {
    const hooked = script.replace('mv -t $trash || true; }', (move) => `${move}; ${afterMove}`);
    expect(hooked).not.toBe(script);
    return execa('bash', ['--norc', '-euo', 'pipefail', '-c', hooked, 'bash', 'own.', ...only], {
      input,
      reject: false,
    });
  };
  const stored = (): string[] =>
    [manifest, 'kept', 'garbage', 'shared'].filter((content) => existsSync(join(blobPath(content), 'data')));
  const linkElsewhere = `mkdir -p ${linkPath('other.app', 'shared')}`;
  return { collect, stored, keep, linkElsewhere, linkPath };
}

it('keeps a blob that another namespace links during the collection', async () => {
  const { collect, stored, linkElsewhere } = setUp();
  expect((await collect({ afterMove: linkElsewhere })).stdout).toMatch(/^bytes \d+$/m);
  expect(stored()).toEqual([manifest, 'kept', 'shared']);
});

it('finishes the work of a collection that was killed', async () => {
  const { collect, stored, linkElsewhere } = setUp();
  expect((await collect({ afterMove: `${linkElsewhere}; kill -9 $$` })).signal).toBe('SIGKILL');
  expect(stored()).toEqual([manifest, 'kept']);
  expect((await collect()).exitCode).toBe(0);
  expect(stored()).toEqual([manifest, 'kept', 'shared']);
});

it('removes nothing if the API server dies before it has listed all versions to keep', async () => {
  const { collect, stored, keep } = setUp();
  expect((await collect({ input: keep })).stdout).not.toContain('bytes');
  expect(stored()).toEqual([manifest, 'kept', 'garbage', 'shared']);
});

it('a collection after the retention rule spares other repositories, and what a running push has stored', async () => {
  const { collect, stored, linkPath } = setUp();
  const upload = join(linkPath('own.app', 'kept'), '../../../_uploads/1');
  for (const directory of [upload, linkPath('own.app2', 'other')]) mkdirSync(directory, { recursive: true });
  const old = [manifest, 'kept', 'garbage'].map((content) => linkPath('own.app', content));
  for (const path of [...old, linkPath('own.app2', 'other')]) utimesSync(path, 0, 0);
  expect((await collect({ only: ['own.app', 'own.gone'] })).stdout).toMatch(/^bytes [1-9]\d*$/m);
  expect(stored()).toEqual([manifest, 'kept', 'shared']);
  expect([upload, linkPath('own.app2', 'other')].map(existsSync)).toEqual([true, true]);
});

it('a collection after the retention rule removes what finished uploads have left, and spares a slow upload', async () => {
  const { collect, linkPath } = setUp();
  const uploads = ['finished', 'slow'].map((id) =>
    join(linkPath('own.app', 'kept'), '../../../_uploads', id),
  );
  for (const upload of uploads) mkdirSync(join(upload, 'hashstates'), { recursive: true });
  writeFileSync(join(uploads[1]!, 'startedat'), '');
  for (const upload of uploads) utimesSync(upload, 0, 0);
  await collect({ only: ['own.app'] });
  expect(uploads.map(existsSync)).toEqual([false, true]);
});
