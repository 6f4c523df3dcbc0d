// @module-tag ci
/** Tests the pulls of a local cluster's agents at real registries: the layer cache, the user's logins, and failures. */
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { Credential } from '../../../api/registry/credentials.ts';
import { servePullSocket } from '../../../cluster/local/pull-socket.ts';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { lockFile } from '../../../nodeagent/file-lock.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { ImageCollector } from '../../../nodeagent/images/image-collector.ts';
import { parseManifest } from '../../../nodeagent/images/image-manifest.ts';
import {
  type EnsureImageResult,
  ImagePuller,
  type PullerOptions,
} from '../../../nodeagent/images/image-puller.ts';
import { LayerCache } from '../../../nodeagent/images/layer-cache.ts';
import { noRegistries, registriesOf } from '../../../nodeagent/images/registry/registries.ts';
import { userLoginsFor } from '../../../nodeagent/images/registry/supervisor-client.ts';
import { eventually, patience } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { setVariables, useProxy } from '../../kit/http-proxy.ts';
import { isolatedAddress as address } from '../../kit/isolated-network.ts';
import { listening } from '../../kit/listening.ts';
import { privateCa } from '../../kit/private-ca.ts';
import { TestRegistry } from '../../kit/registry.ts';

const directory = fs.mkdtempSync(join(tmpdir(), 'gantry-local-pulls-'));
const registry = new TestRegistry(directory);
const { signal } = new AbortController();
const ready = { state: 'ready' };
const failed = (cause: string): object => ({ reason: 'ErrImagePull', pullFailure: { cause } });
const newDirectory = (): string => fs.mkdtempSync(join(directory, 'd-'));
let [app, home, socket, cache, layer] = ['', '', '', '', ''];
let manifest: Buffer;
let layerCache: LayerCache;

beforeAll(async () => {
  await registry.up({ address });
  const archive = join(directory, 'busybox.tar');
  await buildBusyboxImage({ binary: '/bin/busybox', archive });
  app = await registry.push(`oci-archive:${archive}`, 'team/app:1');
  await runCommand('skopeo', ['copy', '--quiet', `oci-archive:${archive}`, `dir:${directory}/layout`]);
  manifest = fs.readFileSync(join(directory, 'layout/manifest.json'));
  layer = parseManifest(manifest).layers[0]!.digest.slice('sha256:'.length);
});
beforeEach(() => {
  home = newDirectory();
  [socket, cache] = [join(home, 'long'.repeat(30), 'pulls'), join(home, 'cache')];
  layerCache = new LayerCache({ directory: cache, clock: systemClock, logger });
  registry.log = '';
  const env = {
    HOME: home,
    XDG_RUNTIME_DIR: home,
    PWD: home,
    DOCKER_CONFIG: '.',
    PATH: `${home}:/usr/bin:/bin`,
  };
  return servePullSocket(socket, { env, logger, helperTimeoutMs: 5000 });
});
afterAll(async () => {
  await registry.down();
  fs.rmSync(directory, { recursive: true });
});

/** Pulls with a new agent, by default that of a new cluster. */
function pull(
  image: string,
  { logins = [], ...options }: Partial<PullerOptions> & { logins?: Credential[] } = {},
): Promise<EnsureImageResult> {
  const defaults = {
    directory: newDirectory(),
    registries: registry.registries,
    supervisorSocket: socket,
    layerCache,
  };
  const puller = new ImagePuller({ ...defaults, clock: new VirtualClock(), ...options });
  const request = { owner: randomUUID(), image, logins: async () => logins, wake() {}, onEvent() {} };
  return eventually('the pull ends', async () => {
    const result = await puller.ensure(request);
    return !(result.state === 'waiting' && result.reason === 'ContainerCreating') && result;
  });
}

const saveLogin = (config: string): void => fs.writeFileSync(join(home, 'config.json'), config);
const loginAt = (host: string): string => JSON.stringify({ auths: { [host]: { auth: btoa('user:old') } } });
const plainHttp = { registries: registriesOf({ configs: { '*': { tls: { insecure_skip_verify: true } } } }) };

function useHelper(script: string, config = '{}'): void {
  fs.writeFileSync(join(home, 'docker-credential-own'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  saveLogin(JSON.stringify({ ...JSON.parse(config), credsStore: 'own' }));
}

function contentAt(url: string): Buffer {
  return url.includes('/manifests/') ? manifest : fs.readFileSync(registry.blobFile(url.split('/').at(-1)!));
}

describe('the layer cache', () => {
  const pullApp = (options: Partial<PullerOptions> = {}) =>
    pull(app, { logins: registry.logins(), ...options });
  const entry = (): string => join(cache, fs.readdirSync(cache).find((name) => name.includes(layer))!);
  const layerRequests = (): string[] =>
    [...registry.log.matchAll(new RegExp(`"(\\w+) \\S+${layer} \\S+ (20\\d)`, 'g'))]
      .map(([, method, status]) => `${method} ${status}`)
      .sort();
  const expectRequests = (...requests: string[]) => expect.poll(layerRequests, patience).toEqual(requests);

  it('downloads a layer once for agents that pull at once, and keeps one copy on disk', async () => {
    expect(await Promise.all([pullApp(), pullApp(), pullApp()])).toMatchObject([ready, ready, ready]);
    await expectRequests('GET 200', 'HEAD 200', 'HEAD 200');
    expect(fs.statSync(entry()).nlink).toBe(4);
    expect(fs.readdirSync(cache)).toHaveLength(2);
    expect(fs.statSync(cache).mode & 0o777).toBe(0o700);
  });

  it.each([
    ['resumes an unfinished download', '.part', (all: Buffer) => all.subarray(0, 999), ['GET 206']],
    ['confirms access to a download that was not renamed', '.part', (all: Buffer) => all, ['HEAD 200']],
    ['restarts a damaged download', '.part', () => Buffer.alloc(999), ['GET 200', 'GET 206']],
    ['replaces a damaged layer', '', (all: Buffer) => all.reverse(), ['GET 200', 'HEAD 200']],
  ])('%s', async (_case, suffix, change, requests) => {
    await pullApp();
    const [path, content] = [entry(), fs.readFileSync(entry())];
    fs.rmSync(path);
    fs.writeFileSync(path + suffix, change(content));
    expect(await pullApp()).toMatchObject(ready);
    await expectRequests('GET 200', ...requests);
  });

  it("never replaces the registry's authorization", async () => {
    await pullApp();
    expect(await pull(app)).toMatchObject(failed('LoginRequired'));

    const other = await listening(
      ({ url = '', method }, response) => {
        if (method === 'GET' && url.endsWith(layer)) response.writeHead(404).end();
        else response.end(contentAt(url));
      },
      undefined,
      address,
    );
    expect(await pull(`${other}/app:1`, plainHttp)).toMatchObject(failed('ImageNotFound'));

    const withoutLayer = await registry.push(`dir:${directory}/layout`, 'other:1');
    fs.rmSync(
      join(registry.directory, 'data/docker/registry/v2/repositories/other/_layers/sha256', layer, 'link'),
    );
    expect(await pull(withoutLayer, { logins: registry.logins() })).toMatchObject(failed('ImageNotFound'));
  });

  it('evicts the least recently used blob, and none that an image store shares', async () => {
    const store = newDirectory();
    await pullApp({ directory: store });
    expect(await layerCache.trim(0)).toBe(0);
    fs.rmSync(store, { recursive: true });
    const newer = entry().replace(layer, '0'.repeat(64));
    fs.copyFileSync(entry(), newer);
    await pullApp({ directory: store });
    fs.rmSync(store, { recursive: true });
    const { size } = fs.statSync(newer);
    expect(await layerCache.trim(size * 1.5)).toBe(size);
    expect(fs.existsSync(newer)).toBe(false);
  });

  it('is emptied by a prune', async () => {
    const options = { directory: newDirectory(), clock: systemClock, layerCache };
    await pullApp(options);
    const limits = { highPercent: 100, lowPercent: 100, minAgeMs: 0 };
    await new ImageCollector({ ...options, ...limits, references: () => [], onEvent() {}, logger }).prune();
    expect(fs.readdirSync(cache)).toEqual([]);
  });

  it('is skipped if it cannot be created, or if the holder of a lock hangs', async () => {
    fs.writeFileSync(cache, '');
    expect(await pullApp()).toMatchObject(ready);
    fs.rmSync(cache);
    await pullApp();
    onTestFinished(await lockFile(`${entry()}.lock`, signal));
    const clock = new VirtualClock();
    const pulling = pullApp({ layerCache: new LayerCache({ directory: cache, clock, logger }) });
    const advance = () => Promise.race([pulling, clock.advance(60_000).then(() => false)]);
    expect(await eventually('the agent stops waiting', advance)).toMatchObject(ready);
  });
});

describe("the user's login", () => {
  it('is read at each pull, from the file or a helper', async () => {
    expect(await pull(app)).toMatchObject(failed('LoginRequired'));
    saveLogin(registry.dockerConfig('user:old'));
    expect(await pull(app)).toMatchObject(failed('LoginRejected'));
    saveLogin(registry.dockerConfig());
    expect(await pull(app)).toMatchObject(ready);
    useHelper(`echo '{"Username": "user", "Secret": "secret"}'`);
    expect(await pull(app)).toMatchObject(ready);
    useHelper('echo confidential; exit 1');
    const message = expect.not.stringContaining('confidential');
    expect(await pull(app)).toMatchObject({ ...failed('LoginUnreadable'), message });
  });

  it('is taken from the file if the helper hangs', async () => {
    useHelper('(while echo; do sleep 0.2; done) & wait', registry.dockerConfig());
    expect(await pull(app)).toMatchObject(ready);
  });

  it('comes after imagePullSecrets, and breaks no public pull when it is stale or unavailable', async () => {
    const users: string[] = [];
    const host: string = await listening(({ url = '', headers: { authorization = '' } }, response) => {
      if (url.startsWith('/token')) {
        const user = atob(authorization.slice('Basic '.length));
        users.push(user);
        response.writeHead({ '': 200, 'user:old': 400 }[user] ?? 401).end('{"token": "public"}');
      } else if (authorization) response.end(contentAt(url));
      else response.writeHead(401, { 'www-authenticate': `Bearer realm="http://${host}/token"` }).end();
    });
    saveLogin(loginAt(`${host}/app`));
    const image = `${host}/app:1`;
    expect(await pull(image, { logins: [{ scope: host, auth: btoa('task:old') }] })).toMatchObject(ready);
    expect(users).toEqual(['task:old', 'user:old', '']);
    useHelper('exit 1');
    expect(await pull(image)).toMatchObject(ready);
    expect(await pull(image, { supervisorSocket: join(home, 'missing') })).toMatchObject(ready);
  });

  it("goes only to the owner, for the registry that is asked for, and never to a node's own localhost", async () => {
    const closed = `127.0.0.1:${(await freePorts(1))[0]}`;
    saveLogin(loginAt(closed));
    expect(await userLoginsFor(socket, [registry.host, closed], signal)).toEqual({
      logins: [],
      isIncomplete: false,
    });
    expect(fs.statSync(dirname(socket)).mode & 0o777).toBe(0o700);
  });
});

describe('a failed pull names its cause', () => {
  const responding = (status: number) => listening((_request, response) => response.writeHead(status).end());

  it("for the registry's responses", async () => {
    expect(await pull(`${app}0`, { logins: registry.logins() })).toMatchObject(failed('ImageNotFound'));
    expect(await pull(app, { logins: registry.logins('user:old') })).toMatchObject(
      failed('PullSecretRejected'),
    );
    expect(await pull(`${await responding(429)}/app`)).toMatchObject(failed('RateLimited'));
    expect(await pull(`${await responding(503)}/app`)).toMatchObject(failed('RegistryUnavailable'));
    expect(await pull(`127.0.0.1:${(await freePorts(1))[0]}/app`)).toMatchObject(
      failed('RegistryUnavailable'),
    );
  });

  it('for an unknown CA, a certificate for another name, and plain HTTP', async () => {
    expect(await pull(app, { registries: noRegistries })).toMatchObject(failed('CertificateUntrusted'));
    const authority = await privateCa(['other.test']);
    authority.trust();
    for (const tls of [authority.tls, undefined])
      expect(await pull(`${await listening(() => {}, tls, address)}/app`)).toMatchObject(failed('TLSFailed'));
  });

  it('for a proxy that refuses, or is down', async () => {
    const proxy = await useProxy({ login: 'user:secret' });
    for (const host of [proxy.address, `127.0.0.1:${(await freePorts(1))[0]}`]) {
      setVariables({ HTTPS_PROXY: `http://${host}` });
      expect(await pull(app)).toMatchObject(failed('ProxyFailed'));
    }
  });

  it('also while the agent retries', async () => {
    const clock = new VirtualClock();
    const puller = new ImagePuller({ directory: newDirectory(), clock, registries: registry.registries });
    onTestFinished(() => puller.stop());
    const ask = () =>
      puller.ensure({ owner: 'task', image: app, logins: async () => [], wake() {}, onEvent() {} });
    await expect.poll(ask, patience).toMatchObject(failed('LoginRequired'));
    await clock.advance(10_000);
    const message = expect.stringMatching(/the last attempt failed .* add a login to imagePullSecrets$/);
    expect(await ask()).toMatchObject({ ...failed('LoginRequired'), reason: 'ContainerCreating', message });
  });

  it('for a mirror, unless the registry itself has responded', async () => {
    const mirrors = { '*': { endpoint: [await responding(429)] } };
    expect(await pull(app, { registries: registriesOf({ mirrors }) })).toMatchObject(failed('RateLimited'));
    const registries = registriesOf({ mirrors, configs: registry.configs });
    expect(await pull(app, { registries })).toMatchObject(failed('LoginRequired'));
  });
});
