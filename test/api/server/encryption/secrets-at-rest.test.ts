/** Encryption of Secrets at rest: the stored form, access to the keys, and key rotation and loss. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { names } from '../../../../api/kinds/names.ts';
import { decryptEntries } from '../../../../api/server/backup/decrypt-entries.ts';
import { EncryptedStore } from '../../../../api/server/encryption/encrypted-store.ts';
import { encryptValue, newSecretKey } from '../../../../api/server/encryption/encrypted-value.ts';
import { printKeys, writeKeyFile } from '../../../../api/server/encryption/key-file.ts';
import { KeyRing } from '../../../../api/server/encryption/key-ring.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { readVersion } from '../../../../api/server/writes/versions.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Store } from '../../../../api/store/store.ts';
import { onClock } from '../../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { patience } from '../../../kit/eventually.ts';
import { TestServer } from '../test-server.ts';

const secrets = '/api/v1/namespaces/default/secrets';
const place = '/registry/core/secrets/default/';
const password = 'correct horse battery staple';
const draft = (name: string) => ({ metadata: { name }, stringData: { password } });

let directory: string;
let store: Store;
const servers: TestServer[] = [];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-keys-'));
  store = openMemoryStore();
});
afterEach(async () => {
  for (const server of servers.splice(0)) await server.server.close();
  await store.close();
  rmSync(directory, { recursive: true });
});

const ringAt = (file: string) => new KeyRing({ file: join(directory, file) });

async function start(file?: string, options: Partial<Parameters<typeof TestServer.start>[0]> = {}) {
  const secretKeys = file === undefined ? {} : { secretKeys: ringAt(file) };
  const server = await TestServer.start({ store, ...secretKeys, ...options });
  servers.push(server);
  return server;
}

async function stop(server: TestServer): Promise<void> {
  servers.splice(servers.indexOf(server), 1);
  await server.server.close();
}

const soon = (holds: () => Promise<void>): Promise<void> => vi.waitFor(holds, patience);
const storedText = async (): Promise<string> =>
  (await store.list('/')).items.map(({ key, value }) => `${key} ${value.toString('latin1')}`).join('\n');
const encoded = Buffer.from(password).toString('base64');
const dataOf = async (server: TestServer, name: string) => (await server.get(`${secrets}/${name}`)).body.data;

it('a Secret is stored encrypted and reads back unchanged', async () => {
  const server = await start('keys');
  expect((await server.post(secrets, draft('db'))).status).toBe(201);
  await server.mergePatch(`${secrets}/db`, { stringData: { user: 'anna' } });
  expect(await dataOf(server, 'db')).toEqual({ password: encoded, user: 'YW5uYQ==' });
  expect((await server.get(secrets)).body.items).toHaveLength(1);
  expect(await storedText()).toContain(`${place}db gantry:aes-256-gcm:`);
  expect(await storedText()).not.toContain(encoded);
  expect(statSync(join(directory, 'keys')).mode & 0o777).toBe(0o600);
  await stop(server);
  expect(await dataOf(await start('keys'), 'db')).toEqual({ password: encoded, user: 'YW5uYQ==' });
});

it('earlier versions of a Secret are stored encrypted and require permission to read', async () => {
  const server = await start('keys');
  await server.post(secrets, draft('db'));
  await server.mergePatch(`${secrets}/db`, { stringData: { password: 'next' } });
  await server.delete(`${secrets}/db`);
  const past = `${secrets}/db?versions=true`;
  const { items } = (await server.get(past)).body;
  expect(items).toMatchObject([
    { before: { data: { password: btoa('next') } } },
    { before: { data: { password: encoded } } },
    {},
  ]);
  const kept = (await store.list('/versions/core/secrets/')).items;
  expect(kept.map(({ value }) => value.toString('latin1', 0, 19))).toEqual(
    Array(3).fill('gantry:aes-256-gcm:'),
  );
  const user = { name: 'eve', groups: ['system:authenticated'] };
  expect((await server.get(past, { user })).status).toBe(403);
});

it('an encrypted value that was copied to another name cannot be decrypted', async () => {
  const server = await start('keys');
  await server.post(secrets, draft('db'));
  const { kv } = await store.get(`${place}db`);
  await store.transact({
    compares: [],
    operations: [{ type: 'put', key: `${place}mine`, value: kv!.value }],
  });
  const stolen = await server.get(`${secrets}/mine`);
  expect(stolen.status).toBe(500);
  expect(stolen.body.message).toMatch(
    /"default\/mine" cannot be read: its encrypted value was modified in the store/,
  );
});

it('plaintext Secrets from an older release stay readable, and are encrypted after the rollback window', async () => {
  const before = await start();
  await before.post(secrets, draft('old'));
  await stop(before);
  expect(await storedText()).toContain(encoded);

  const clock = new VirtualClock();
  const server = new TestServer({ store, clock, secretKeys: new KeyRing({ clock }) });
  servers.push(server);
  await onClock(clock, server.server.start());
  expect(await onClock(clock, dataOf(server, 'old'))).toEqual({ password: encoded });
  expect(await storedText()).toContain(encoded);
  // History is retained for 30 days, so it must not contain the plaintext.
  await onClock(clock, server.mergePatch(`${secrets}/old`, { stringData: { user: 'anna' } }));
  const [, kept] = (await store.list('/versions/core/secrets/default/old/')).items;
  expect(readVersion(kept!)).toMatchObject({ unreadable: 'it was not encrypted yet' });
  const then = await onClock(clock, server.get(`${secrets}/old?asOf=1`));
  expect(then.body.metadata.resourceVersion).toBe('0');
  await clock.advance(11 * 60_000);
  await soon(async () => expect(await storedText()).not.toContain(encoded));
  expect(await onClock(clock, dataOf(server, 'old'))).toEqual({ password: encoded, user: 'YW5uYQ==' });
  await onClock(clock, server.server.close());
  servers.length = 0;
});

it('after a key rotation, Secrets are re-encrypted in the background', async () => {
  const server = await start('keys');
  await server.post(secrets, draft('db'));
  const { body: made } = await server.post('/secret-keys', '');
  await soon(async () => expect(await storedText()).toContain(`${place}db gantry:aes-256-gcm:${made.id}:`));
  expect((await server.get('/secret-keys')).body.keys).toMatchObject([
    { id: made.id, secrets: 1 },
    { secrets: 0 },
  ]);
  expect(await dataOf(server, 'db')).toEqual({ password: encoded });
});

it('a Secret whose key is lost reports the key, and blocks neither lists nor its deletion', async () => {
  const first = await start('keys');
  await first.post(secrets, draft('db'));
  const [id] = readFileSync(join(directory, 'keys'), 'utf8').split('\n')[1]!.split(' ');
  await stop(first);

  const server = await start('other');
  const lost = await server.get(`${secrets}/db`);
  expect(lost.status).toBe(500);
  expect(lost.body.message).toContain(`"default/db" cannot be read: it is encrypted with the key ${id}`);
  expect((await server.mergePatch(`${secrets}/db`, { stringData: { user: 'x' } })).status).toBe(500);
  expect((await server.post(secrets, draft('new'))).status).toBe(201);
  const { items } = (await server.get(secrets)).body;
  expect(items.map(({ metadata }: { metadata: { name: string } }) => metadata.name)).toEqual(['db', 'new']);

  const keys = readFileSync(join(directory, 'keys'));
  expect((await server.post('/secret-keys/content', keys)).body.added).toEqual([id]);
  await soon(async () => expect(await dataOf(server, 'db')).toEqual({ password: encoded }));
  await stop(server);

  const without = await start('third');
  expect((await without.delete(`${secrets}/db`)).status).toBe(200);
});

it('with a corrupt key file, the server rejects Secret writes and leaves the file unchanged', async () => {
  const first = await start('keys');
  await first.post(secrets, draft('db'));
  await stop(first);
  const file = join(directory, 'keys');
  const text = readFileSync(file, 'utf8').replace(/.=\n$/, 'AAA\n');
  writeFileSync(file, text);
  const server = await start('keys');
  const refused = await server.post(secrets, draft('new'));
  expect(refused.status).toBe(503);
  expect(refused.body.message).toContain(file);
  expect(
    (await server.post('/api/v1/namespaces/default/configmaps', { metadata: { name: 'x' } })).status,
  ).toBe(201);
  expect(readFileSync(file, 'utf8')).toBe(text);
  expect((await server.get('/secret-keys')).body.problem).toContain('line 2 of');
});

it('only administrators and other API servers can read the keys', async () => {
  const server = await start('keys');
  const asked = async (name: string, groups: string[] = []) =>
    (
      await server.get('/secret-keys/content', {
        user: { name, groups: ['system:authenticated', ...groups] },
      })
    ).status;
  expect(await asked('eve')).toBe(403);
  expect(await asked('system:gantry-controllers')).toBe(403);
  expect(await asked('system:gantry-apiserver')).toBe(200);
  expect(await asked('root', ['system:masters'])).toBe(200);
  const user = { name: 'system:gantry-apiserver', groups: ['system:authenticated'] };
  expect((await server.post('/secret-keys', '', { user })).status).toBe(403);
});

it('an additional server fetches the keys from running servers, and fetches new keys on demand', async () => {
  const first = await start('keys');
  await first.post(secrets, draft('db'));
  first.server.advertise({ address: '10.0.0.1', port: 6443 });
  await soon(async () => expect((await store.list('/registry/apiservers/')).count).toBe(1));
  const nodeClient = {
    stream: async (url: URL) => {
      expect(url.href).toBe('https://10.0.0.1:6443/secret-keys/content');
      const user = { name: 'system:gantry-apiserver', groups: ['system:authenticated'] };
      const { body } = await first.get('/secret-keys/content', { user });
      return (async function* () {
        yield Buffer.from(body);
      })();
    },
    openStream: () => Promise.reject(new Error('no streams here')),
  };
  const second = await start('second', { nodeClient });
  expect(await dataOf(second, 'db')).toEqual({ password: encoded });
  expect(readFileSync(join(directory, 'second'))).toEqual(readFileSync(join(directory, 'keys')));

  await first.post('/secret-keys', '');
  await first.post(secrets, draft('next'));
  await soon(async () => expect(await dataOf(second, 'next')).toEqual({ password: encoded }));
});

it('a server that failed to fetch a key retries and then reads the Secret', async () => {
  const first = await start('keys');
  await first.post(secrets, draft('db'));
  first.server.advertise({ address: '10.0.0.1', port: 6443 });
  await soon(async () => expect((await store.list('/registry/apiservers/')).count).toBe(1));
  let isAway = true;
  const nodeClient = {
    stream: async () => {
      if (isAway) throw new Error('away');
      const user = { name: 'system:gantry-apiserver', groups: ['system:authenticated'] };
      return [Buffer.from((await first.get('/secret-keys/content', { user })).body)];
    },
    openStream: () => Promise.reject(new Error('no streams here')),
  };
  const clock = new VirtualClock();
  const second = new TestServer({
    store,
    clock,
    nodeClient: nodeClient as never,
    secretKeys: new KeyRing({ clock }),
  });
  servers.push(second);
  await onClock(clock, second.server.start());
  expect((await onClock(clock, second.get(`${secrets}/db`))).status).toBe(500);
  isAway = false;
  await clock.advance(61_000);
  await soon(async () => expect(await onClock(clock, dataOf(second, 'db'))).toEqual({ password: encoded }));
  await onClock(clock, second.server.close());
  servers.splice(servers.indexOf(second), 1);
});

it('an upgraded cluster without Secrets also delays encryption, so that it can be rolled back', async () => {
  await stop(await start());
  const clock = new VirtualClock();
  const server = new TestServer({ store, clock, secretKeys: new KeyRing({ clock }) });
  servers.push(server);
  await onClock(clock, server.server.start());
  expect((await onClock(clock, server.post(secrets, draft('db')))).status).toBe(201);
  expect(await storedText()).toContain(encoded);
  const volumeKey = server.post('/api/v1/namespaces/kube-system/secrets', draft('volume-key-pvc-1-0123abcd'));
  expect((await onClock(clock, volumeKey)).body.message).toContain('until the cluster encrypts its Secrets');
  await onClock(clock, server.server.close());
  servers.length = 0;
});

it('concurrent lookups of a missing key share one request', async () => {
  const ring = new KeyRing();
  const key = newSecretKey('2030-01-07T12:00:00Z');
  let calls = 0;
  ring.fetchFromPeers = async () => {
    calls++;
    return [key];
  };
  const found = [1, 2].map(async () => {
    await ring.find([key.id]);
    return ring.get(key.id);
  });
  expect(await Promise.all(found)).toEqual([key, key]);
  expect(calls).toBe(1);
});

it('a new key becomes the newest, even if an existing key has a future timestamp', async () => {
  const ring = new KeyRing();
  await ring.add([newSecretKey('2999-01-07T12:00:00Z')]);
  const made = await ring.make();
  expect(ring.newest).toEqual(made);
});

it('a failed write of the key file leaves no temporary file', async () => {
  mkdirSync(join(directory, 'keys', 'full'), { recursive: true });
  await expect(writeKeyFile(join(directory, 'keys'), [])).rejects.toThrow();
  expect(readdirSync(directory)).toEqual(['keys']);
});

it('an old key that a user imports for a backup is not pruned', async () => {
  const keyOf = (year: number) => newSecretKey(`${year}-01-01T00:00:00Z`);
  const ring = ringAt('keys');
  const [newest, former, added] = [keyOf(2003), keyOf(2002), keyOf(2001)];
  await ring.add([newest, former]);
  const server = await start(undefined, { secretKeys: ring });
  const ids = () => ring.all.map(({ id }) => id);
  await soon(async () => expect(ids()).toEqual([newest.id]));
  const unused = keyOf(2000);
  await ring.add([unused]);
  await server.post('/secret-keys/content', Buffer.from(printKeys([added])));
  await soon(async () => expect(ids()).not.toContain(unused.id));
  expect(ids()).toEqual([newest.id, added.id]);
});

it('a restore skips Secret history that it cannot decrypt, but fails on a current Secret', async () => {
  const sealed = (key: string) => ({
    key,
    value: encryptValue(newSecretKey('2030-01-07T12:00:00Z'), key, Buffer.from('{}')),
  });
  const config = { key: '/registry/core/configmaps/default/x', value: Buffer.from('{}') };
  const head = { cluster: 'c', time: '2030-01-07T12:00:00Z', revision: 7 };
  const open = (...entries: { key: string; value: Buffer }[]) =>
    decryptEntries({ store, secretKeys: undefined }, { ...head, entries } as never, {
      withoutSecrets: false,
    });
  const past = sealed('/versions/core/secrets/default/db/1');
  expect((await open(config, past)).entries).toEqual([config]);
  await expect(open(config, past, sealed(`${place}db`))).rejects.toThrow('(default/db)');
});

it("the restore of a namespace decrypts the keys of its volumes and snapshots, and no other namespace's", async () => {
  const ring = new KeyRing();
  const secretKey = await ring.make();
  const plain = (key: string, object: object) => ({ key, value: Buffer.from(JSON.stringify(object)) });
  const volume = (name: string, claimRef: object) => {
    const key = storeKey(names.Secret, `kube-system/volume-key-${name}-0123abcd`);
    return [
      plain(storeKey(names.PersistentVolume, name), { metadata: { name }, spec: { claimRef } }),
      { key, value: encryptValue(secretKey, key, Buffer.from(`key of ${name}`)) },
    ];
  };
  const entries = [
    ...volume('ours', { namespace: 'shop', name: 'data' }),
    ...volume('theirs', { namespace: 'blog', name: 'data' }),
    ...volume('copy', { kind: 'VolumeSnapshotContent', name: 'content' }),
    plain(storeKey(names.VolumeSnapshotContent, 'content'), {
      spec: { volumeSnapshotRef: { namespace: 'shop' } },
    }),
  ];
  const options = { withoutSecrets: false, namespace: 'shop' };
  const sealed = new EncryptedStore(store, { keys: ring, logger: silentLogger });
  const secretKeys = { find: async () => {}, tryOpen: sealed.tryOpen.bind(sealed) };
  const opened = await decryptEntries({ store, secretKeys } as never, { entries } as never, options);
  const secrets = opened.entries.filter(({ key }) => key.includes('/secrets/'));
  expect(secrets.map(({ value }) => value.toString())).toEqual(['key of ours', 'key of copy']);
});

it('an exception in a watch handler after a key lookup is reported to that watcher', async () => {
  const sealed = new EncryptedStore(store, { keys: new KeyRing(), logger: silentLogger });
  const key = `${place}db`;
  const value = encryptValue(newSecretKey('2030-01-07T12:00:00Z'), key, Buffer.from('{}'));
  const failed = new Promise<Error>((resolve) => {
    const onEvents = (): never => {
      throw new Error('broken');
    };
    sealed.watch('/registry/', 1, { onEvents, onError: resolve });
  });
  await store.transact({ compares: [], operations: [{ type: 'put', key, value }] });
  expect((await failed).message).toContain('broken');
});
