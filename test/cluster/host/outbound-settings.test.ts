/** Tests how the proxy and CA variables get from an installation command to the components. */
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  outboundFile,
  saveOutboundSettings,
  withOutboundSettings,
} from '../../../cluster/host/outbound-settings.ts';
import { join as joinCluster } from '../../../cluster/install/commands.ts';
import { VirtualClock } from '../../../lib/clock.ts';

let directory: string;
let home: { recordFile: string };
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-test-outbound-'));
  home = { recordFile: join(directory, 'machine.json') };
});
afterEach(() => rm(directory, { recursive: true }));

const components = ['etcd', 'apiserver', 'scheduler', 'node-a'].map((name) => ({
  name,
  command: name,
  args: [],
}));
const environments = async () =>
  Object.fromEntries(
    (await withOutboundSettings(components, home, ['10.64.0.0/12'])).map(({ name, env }) => [name, env]),
  );

it('components that connect out get the saved variables, with the cluster in NO_PROXY', async () => {
  const proxy = 'http://anna:secret@proxy.test:3128';
  await saveOutboundSettings(home, {
    https_proxy: proxy,
    no_proxy: '.corp',
    NODE_EXTRA_CA_CERTS: 'ca.pem',
    TERM: 'x',
  });
  const env = {
    HTTPS_PROXY: proxy,
    NO_PROXY: '.corp,.svc,.cluster.local,10.64.0.0/12',
    NODE_EXTRA_CA_CERTS: resolve('ca.pem'),
  };
  expect(await environments()).toEqual({
    etcd: undefined,
    apiserver: env,
    scheduler: undefined,
    'node-a': env,
  });
  expect((await stat(outboundFile(home))).mode & 0o777).toBe(0o600);
});

it('an unset variable keeps its saved value, and an empty one clears it', async () => {
  await saveOutboundSettings(home, { HTTPS_PROXY: 'proxy.test:1', SSL_CERT_FILE: '/ca.pem' });
  await saveOutboundSettings(home, {});
  expect((await environments())['apiserver']).toMatchObject({ HTTPS_PROXY: 'proxy.test:1' });
  await saveOutboundSettings(home, { HTTPS_PROXY: '' });
  expect((await environments())['apiserver']).toEqual({ SSL_CERT_FILE: '/ca.pem' });
});

it('without valid variables, nothing is saved and the components are unchanged', async () => {
  await saveOutboundSettings(home, {});
  await expect(saveOutboundSettings(home, { HTTP_PROXY: 'ftp://proxy.test' })).rejects.toMatchObject({
    reason: 'BadRequest',
  });
  expect(await readdir(directory)).toEqual([]);
  expect(await withOutboundSettings(components, home, [])).toEqual(components);
});

it('an installation refuses an invalid proxy URL before its first step', async () => {
  const flags = { configDir: directory, dataDir: directory, runDir: directory };
  const caller = {
    io: { out: () => {}, err: () => {} },
    clock: new VirtualClock(),
    env: { HTTPS_PROXY: 'socks5://proxy.test' },
    signal: new AbortController().signal,
    kubeconfigFiles: [],
  };
  await expect(joinCluster(undefined, flags, caller)).rejects.toThrow('HTTPS_PROXY must be an http');
  expect(await readdir(directory)).toEqual([]);
});
