// @module-tag ci
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Etcd3, Range } from 'etcd3';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../api/server/access/pki.ts';
import { clientOptions } from '../../../api/store/etcd-client-options.ts';
import { openStore } from '../../../api/store/open-store.ts';
import type { Store } from '../../../api/store/store.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { TestEtcd } from '../../kit/etcd.ts';
import { put, write } from './backend.ts';
import { WatchRecorder } from './watch-recorder.ts';

describe('the etcd store over TLS', () => {
  let directory: string;
  let etcd: TestEtcd;
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'gantry-tls-'));
    const authority = await createCertificateAuthority();
    const hosts = ['127.0.0.1', 'localhost'];
    await save('ca', authority);
    await save('other-ca', await createCertificateAuthority());
    await save(
      'etcd',
      await issueCertificate(authority, { commonName: 'etcd', hosts, usage: 'both', days: 1 }),
    );
    await save(
      'elsewhere',
      await issueCertificate(authority, { commonName: 'etcd', hosts: ['etcd'], usage: 'both', days: 1 }),
    );
    await save('client', await issueCertificate(authority, { commonName: 'api', usage: 'client', days: 1 }));
    etcd = await TestEtcd.start({
      tls: { ca: path('ca.crt'), cert: path('etcd.crt'), key: path('etcd.key') },
    });
  });
  afterAll(async () => {
    await etcd?.stop();
    await rm(directory, { recursive: true, force: true });
  });

  const path = (name: string): string => join(directory, name);
  const save = async (name: string, { certPem, keyPem }: KeyPair): Promise<void> => {
    await writeFile(path(`${name}.crt`), certPem);
    await writeFile(path(`${name}.key`), keyPem);
  };
  const open = (query: string, { endpoint } = etcd): Promise<Store> =>
    openStore(`etcd://${endpoint}?${query}`, { clock: systemClock, logger: silentLogger });

  test('reads, writes and watches with a client certificate signed by the CA', async () => {
    const store = await open(`ca=${path('ca.crt')}&cert=${path('client.crt')}&key=${path('client.key')}`);
    const revision = await write(store, put('a', '1'));
    const recorder = new WatchRecorder();
    const watch = store.watch('', revision, recorder);
    await recorder.count(1);
    watch.cancel();
    expect((await store.get('a')).kv?.value.toString()).toBe('1');
    await store.close();
  });

  test('refuses a member whose certificate lacks its address', async () => {
    const other = await TestEtcd.start({
      tls: { ca: path('ca.crt'), cert: path('elsewhere.crt'), key: path('elsewhere.key') },
    });
    onTestFinished(() => other.stop());
    const identity = `ca=${path('ca.crt')}&cert=${path('client.crt')}&key=${path('client.key')}`;
    const store = await open(identity, other);
    await expect(store.get('a')).rejects.toThrow("IP: 127.0.0.1 is not in the cert's list");
    await store.close();
  });

  test('can compact even if its etcd role grants access only to its prefix', async () => {
    const identity = `ca=${path('ca.crt')}&cert=${path('client.crt')}&key=${path('client.key')}`;
    const [ca, key, cert] = await Promise.all(
      ['ca.crt', 'client.key', 'client.crt'].map((file) => readFile(path(file))),
    );
    const admin = new Etcd3(clientOptions(etcd.endpoint, { ca: ca!, key, cert }));
    await admin.role('gantry').create();
    const range = { key: '/gantry/', range_end: '/gantry0' };
    await admin
      .role('gantry')
      .grant({ permission: 'Readwrite', range: new Range(range.key, range.range_end) });
    // etcd takes the user name from the client certificate.
    for (const [user, role] of [
      ['api', 'gantry'],
      ['root', 'root'],
    ] as const) {
      await admin.user(user).create('secret');
      await admin.user(user).addRole(role);
    }
    await admin.auth.authEnable();
    const store = await open(identity);
    await write(store, put('a', '1'));
    const second = await write(store, put('a', '2'));
    await store.compact(second);
    expect(await store.status()).toMatchObject({ revision: second, compactRevision: second });
    await expect(store.get('a', { revision: second - 1 })).rejects.toMatchObject({ reason: 'Expired' });
    await store.close();
    admin.close();
  });

  test.each([
    ['no certificate', ['ca=ca.crt']],
    ['another authority', ['ca=other-ca.crt', 'cert=client.crt', 'key=client.key']],
  ])('a client with %s gets ServiceUnavailable', async (_, parameters) => {
    const store = await open(
      parameters.map((parameter) => parameter.replace('=', `=${directory}/`)).join('&'),
    );
    await expect(store.get('a')).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
    await store.close();
  });
});
