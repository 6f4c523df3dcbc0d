// @module-tag ci
/** Tests `gantry backup` and `gantry restore` through the command line. */
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ConfigMap, Secret } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let directory: string;
let line: CommandLine;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-backup-'));
  line = await commandLine();
});
afterAll(async () => {
  await line.stop();
  await rm(directory, { recursive: true });
});

it('restore previews its changes, and applies them with --yes', async () => {
  const file = join(directory, 'one.backup');
  const { client } = line.cluster;
  await client.create(ConfigMap, { metadata: { name: 'settings' }, data: { text: 'old' } });
  expect(await line.gantry(['backup', file])).toMatchObject({ code: 0, err: '' });
  expect((await stat(file)).mode & 0o777).toBe(0o600);
  await client.delete(ConfigMap, { namespace: 'default', name: 'settings' });

  const shown = await line.gantry(['restore', file]);
  expect(shown.out).toMatch(/put back +ConfigMap +default\/settings/);
  expect((await client.list(ConfigMap, { namespace: 'default' })).items).toEqual([]);
  expect(await line.gantry(['restore', file, '--yes'])).toMatchObject({ code: 0 });
  const { data } = await client.get(ConfigMap, { namespace: 'default', name: 'settings' });
  expect(data).toEqual({ text: 'old' });
  expect((await line.gantry(['restore', file])).out).toMatch(/^Nothing to restore: the cluster matches/);
});

it('backup --keep retains that many backups and deletes no other files', async () => {
  const place = join(directory, 'daily');
  for (let day = 0; day < 3; day++) {
    expect(await line.gantry(['backup', '--keep', '2', place])).toMatchObject({ code: 0, err: '' });
    line.cluster.clock.jump(86_400_000);
    if (day === 0) await writeFile(join(place, 'notes.txt'), '');
  }
  const files = await readdir(place);
  expect(files).toContain('notes.txt');
  expect(files).toHaveLength(3);
});

it('backup encrypts Secrets, and restoring them in another cluster requires their key', async () => {
  const [file, keys] = [join(directory, 'sealed.backup'), join(directory, 'saved.keys')];
  const key = { namespace: 'default', name: 'db' };
  await line.cluster.client.create(Secret, {
    metadata: { name: 'db' },
    stringData: { password: 'tell nobody' },
  });
  const saved = await line.gantry(['backup', file]);
  const [id = ''] = /[0-9a-f]{8}(?= alone)/.exec(saved.out) ?? [];
  expect(gunzipSync(await readFile(file)).toString()).not.toContain(btoa('tell nobody'));
  expect(await line.gantry(['key', 'save', keys])).toMatchObject({ code: 0, err: '' });
  expect((await stat(keys)).mode & 0o777).toBe(0o600);
  expect(await line.gantry(['key', 'save', keys])).toMatchObject({ code: 2 });

  const other = await commandLine({ seed: 2 });
  try {
    const refused = await other.gantry(['restore', file, '--yes']);
    expect(refused.code).toBe(1);
    expect(refused.err).toMatch(
      `nothing was changed: the backup's Secrets (default/db) are encrypted with the key ${id}`,
    );
    const without = await other.gantry(['restore', file, '--without-secrets']);
    expect(without.out).toMatch(/put back +ConfigMap +default\/settings/);
    expect(without.out).not.toMatch(/put back +Secret/);
    expect(without.out).toMatch(/skip +Secret +default\/db +its encryption key [0-9a-f]{8} is missing/);

    // The newest key encrypts, and both clusters made their first key at the same virtual time.
    await other.gantry('key rotate');
    const notice = `which ${keys} does not hold. Its backups need that key`;
    expect(await other.gantry(['key', 'add', keys])).toMatchObject({
      code: 0,
      out: expect.stringContaining(notice),
      err: '',
    });
    expect((await line.gantry(['key', 'add', keys])).out).not.toContain(notice);
    expect(await other.gantry(['restore', file, '--yes'])).toMatchObject({ code: 0, err: '' });
    expect((await other.cluster.client.get(Secret, key)).data).toEqual({ password: btoa('tell nobody') });
    expect((await other.gantry('key list')).out).toContain(id);
  } finally {
    await other.stop();
  }
});

it('backup and restore report a bad file or destination and leave no partial files', async () => {
  const file = join(directory, 'cut.backup');
  await line.gantry(['backup', file]);
  await writeFile(file, (await readFile(file)).subarray(0, -100));
  const cut = await line.gantry(['restore', file, '--yes']);
  expect(cut).toMatchObject({ code: 1, err: 'error: the file is not a valid backup: it is truncated\n' });
  const nowhere = await line.gantry(['backup', join(directory, 'missing', 'a.backup')]);
  expect(nowhere).toMatchObject({ code: 2 });
  expect(nowhere.err).toMatch(/directory ".*" does not exist/);
  expect(await line.gantry(['backup', '--keep', 'all', directory])).toMatchObject({ code: 2 });
  const user = { name: 'eve', groups: ['system:authenticated'] };
  const refused = await line.gantry(['backup', join(directory, 'eve.backup')], { user });
  expect(refused.code).toBe(1);
  expect((await readdir(directory)).filter((name) => /eve|tmp/.test(name))).toEqual([]);
});
