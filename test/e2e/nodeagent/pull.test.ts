// @module-tag ci
/** Tests pulling images from a real registry with TLS and authentication. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Secret } from '../../../api/kinds/resources.ts';
import type { Credential } from '../../../api/registry/credentials.ts';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { runCommand, tryCommand } from '../../../nodeagent/command.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { exportImage } from '../../../nodeagent/images/archives/image-export.ts';
import { loadImage } from '../../../nodeagent/images/archives/image-load.ts';
import { collectImages } from '../../../nodeagent/images/image-collection.ts';
import {
  type EnsureImageResult,
  ImagePuller,
  type ImageRequest,
  type PullerOptions,
} from '../../../nodeagent/images/image-puller.ts';
import { findImage, listImages } from '../../../nodeagent/images/image-store.ts';
import { registriesOf } from '../../../nodeagent/images/registry/registries.ts';
import { eventually } from '../../kit/eventually.ts';
import { listening } from '../../kit/listening.ts';
import { TestRegistry } from '../../kit/registry.ts';
import { LocalAgent } from './local-agent.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-pull-'));
const registry = new TestRegistry(directory);
const archive = join(directory, 'busybox.tar');
let logins: Credential[] = [];

beforeAll(async () => {
  await registry.up();
  logins = registry.logins();
  await buildBusyboxImage({ binary: '/bin/busybox', archive });
  for (const name of ['team/app:1', 'team/app:latest']) await registry.push(`oci-archive:${archive}`, name);
});
afterAll(async () => {
  await registry.down();
  rmSync(directory, { recursive: true, force: true });
});

const store = (): string => mkdtempSync(join(directory, 'store-'));
const pullerFor = (options: Partial<PullerOptions> = {}): ImagePuller =>
  new ImagePuller({ directory: store(), clock: systemClock, registries: registry.registries, ...options });
const app = (tag: string): string => `${registry.host}/team/app:${tag}`;

/** Polls the puller until the pull has succeeded or failed. */
async function outcome(puller: ImagePuller, request: Partial<ImageRequest>): Promise<EnsureImageResult> {
  const events: string[] = [];
  const asked: ImageRequest = {
    owner: 'task/main',
    image: app('1'),
    wake: () => {},
    logins: async () => logins,
    onEvent: (_type, reason) => events.push(reason),
    ...request,
  };
  return eventually('the pull ends', async () => {
    const answer = await puller.ensure(asked);
    return answer.state === 'waiting' && answer.reason === 'ContainerCreating' ? false : answer;
  });
}

async function ready(puller: ImagePuller, request: Partial<ImageRequest> = {}) {
  const answer = await outcome(puller, request);
  if (answer.state === 'ready') return answer;
  throw new Error(`${answer.reason}: ${answer.message}`);
}

describe('pulling', () => {
  it('resolves a tag to its digest, and stores the image under both', async () => {
    const at = store();
    const { image, imageID } = await ready(pullerFor({ directory: at }));
    expect(imageID).toBe(`${registry.host}/team/app@${image.digest}`);
    expect((await findImage(at, imageID))?.digest).toBe(image.digest);
    expect(readdirSync(join(image.rootfs, 'bin'))).toContain('busybox');
    expect(readdirSync(join(at, 'tmp'))).toEqual([]);
  });

  it('supports Docker manifests', async () => {
    const docker = join(directory, 'docker');
    await runCommand('skopeo', ['copy', '--format', 'v2s2', `oci-archive:${archive}`, `dir:${docker}`]);
    const image = await registry.push(`dir:${docker}`, 'team/docker:1');
    expect((await ready(pullerFor(), { image })).image.config.Cmd).toEqual(['sh']);
  });

  it('supports layers compressed with zstd', async () => {
    const [docker, plain, zstd] = ['docker.tar', 'plain', 'zstd'].map((name) => join(directory, name));
    const copy = (...words: string[]) => runCommand('skopeo', ['copy', '--quiet', ...words]);
    await copy(`oci-archive:${archive}`, `docker-archive:${docker}:a:1`);
    await copy('--dest-oci-accept-uncompressed-layers', `docker-archive:${docker}`, `oci:${plain}:1`);
    await copy('--dest-compress-format', 'zstd', `oci:${plain}:1`, `oci:${zstd}:1`);
    const image = await registry.push(`oci:${zstd}:1`, 'team/zstd:1');
    const at = store();
    const { image: found } = await ready(pullerFor({ directory: at }), { image });
    expect(readdirSync(join(found.rootfs, 'bin'))).toContain('busybox');
    await exportImage(at, { reference: image, format: 'docker-archive' }, async (saved) => {
      expect(await loadImage(store(), saved, { name: 'saved' })).toMatchObject([{ names: ['saved:latest'] }]);
    });
  });

  it('reports its progress', async () => {
    const puller = pullerFor();
    const said: string[] = [];
    await puller.pull(app('1'), (progress) => said.push(progress)).catch(() => {});
    expect(said).toEqual(['waiting for other image pulls to finish', 'contacting the registry']);
    const authFile = join(directory, 'auth.json');
    writeFileSync(authFile, registry.dockerConfig());
    await pullerFor({ authFile }).pull(app('1'), (progress) => said.push(progress));
    expect(said.at(-1)).toMatch(/^unpacking \d+Mi$/);
    expect(said.at(-2)).toMatch(/^(\d+Mi) of \1$/);
  });

  it.each([
    ['no login', '', '401 UNAUTHORIZED'],
    ['a wrong password', 'user:wrong', '401 UNAUTHORIZED'],
  ])("with %s fails with the registry's error", async (_case, user, said) => {
    const own = user === '' ? [] : registry.logins(user);
    const answer = await outcome(pullerFor(), { logins: async () => own });
    expect(answer).toMatchObject({ reason: 'ErrImagePull', message: expect.stringContaining(said) });
  });

  it("uses the node's own credentials", async () => {
    const authFile = join(directory, 'auth.json');
    writeFileSync(authFile, registry.dockerConfig());
    const puller = pullerFor({ authFile });
    await ready(puller, { logins: async () => [] });
    await ready(puller, { logins: async () => [], policy: 'Never' });
  });

  it('uses a credential helper of the node', async () => {
    const helper = '/usr/local/bin/docker-credential-gantry-test';
    const answer = JSON.stringify({ ServerURL: registry.host, Username: 'user', Secret: 'secret' });
    writeFileSync(helper, `#!/bin/sh\n[ "$1 $(cat)" = "get ${registry.host}" ] && echo '${answer}'\n`, {
      mode: 0o755,
    });
    onTestFinished(() => rmSync(helper));
    const authFile = join(directory, 'helper.json');
    writeFileSync(authFile, JSON.stringify({ credsStore: 'gantry-test' }));
    await ready(pullerFor({ authFile }), { logins: async () => [] });
  });

  it.each([
    [
      'a registry whose certificate is to be checked and is not known',
      { registries: registriesOf({ configs: { '*': { tls: { insecure_skip_verify: false } } } }) },
      {},
      'certificate',
    ],
    ['an image that is not there', {}, { image: 'team/none:1' }, '404 MANIFEST_UNKNOWN'],
    [
      'a digest that is not there',
      {},
      { image: `team/app@sha256:${'0'.repeat(64)}` },
      '404 MANIFEST_UNKNOWN',
    ],
  ])(
    'reports the error for %s',
    async (_case, options, { image = 'team/app:1' }: { image?: string }, said) => {
      const answer = await outcome(pullerFor(options), { image: `${registry.host}/${image}` });
      expect(answer).toMatchObject({ reason: 'ErrImagePull', message: expect.stringContaining(said) });
    },
  );

  it('reports a registry that refuses connections', async () => {
    const answer = await outcome(pullerFor(), { image: '127.0.0.1:1/team/app:1' });
    expect(answer).toMatchObject({ message: expect.stringContaining('ECONNREFUSED') });
  });

  it('tries mirrors first, and does not send them the credentials of the upstream registry', async () => {
    const registries = registriesOf({
      mirrors: { 'far.invalid': { endpoint: ['https://127.0.0.1:1', `https://${registry.host}`] } },
      configs: { [registry.host]: { tls: { ca_file: registry.caFile } } },
    });
    const foreign = [{ scope: 'far.invalid', auth: logins[0]?.auth ?? '' }];
    const image = 'far.invalid/team/app:1';
    expect(await outcome(pullerFor({ registries }), { image, logins: async () => foreign })).toMatchObject({
      reason: 'ErrImagePull',
    });
    await ready(pullerFor({ registries }), { image });
  });

  it('falls back to the registry for blobs that a mirror lacks', async () => {
    const { image } = await ready(pullerFor());
    const manifest = readFileSync(registry.blobFile(image.digest));
    const mirror = await listening(({ url = '' }, response) => {
      const isManifest = url.includes('/manifests/');
      response.writeHead(isManifest ? 200 : 404).end(isManifest ? manifest : undefined);
    });
    const mirrors = { [registry.host]: { endpoint: [`http://${mirror}`] } };
    await ready(pullerFor({ registries: registriesOf({ mirrors, configs: registry.configs }) }));
  });

  it.each([
    ['other content', (file: string, size: number) => writeFileSync(file, Buffer.alloc(size, 1))],
    ['half of it', (file: string, size: number) => truncateSync(file, size >> 1)],
  ])('rejects a layer with %s, and leaves no files', async (_case, spoil) => {
    const image = await registry.push(`oci-archive:${archive}`, `team/spoilt-${spoil.length}:1`);
    const raw = join(directory, 'raw');
    await runCommand('skopeo', ['copy', `oci-archive:${archive}`, `dir:${raw}`]);
    const { layers } = JSON.parse(readFileSync(join(raw, 'manifest.json'), 'utf8'));
    const file = registry.blobFile(layers[0].digest);
    const good = readFileSync(file);
    const at = store();
    spoil(file, good.length);
    try {
      const answer = await outcome(pullerFor({ directory: at }), { image });
      expect(answer).toMatchObject({
        reason: 'ErrImagePull',
        message: expect.stringMatching(/corrupt|aborted/),
      });
      expect(await listImages(at)).toEqual([]);
      expect(readdirSync(join(at, 'tmp'))).toEqual([]);
    } finally {
      writeFileSync(file, good);
    }
  });

  it('downloads shared layers again if the older image is collected to free disk space', async () => {
    const layout = join(directory, 'layout');
    await runCommand('skopeo', ['copy', `oci-archive:${archive}`, `oci:${layout}:2`]);
    writeFileSync(join(directory, 'more'), randomBytes(8 * 1024 ** 2));
    await runCommand('umoci', ['insert', '--image', `${layout}:2`, join(directory, 'more'), '/more']);
    await registry.push(`oci:${layout}:2`, 'team/app:2');
    const at = store();
    await runCommand('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', at]);
    try {
      await ready(pullerFor({ directory: at }));
      writeFileSync(join(at, 'filler'), Buffer.alloc(45 * 1024 ** 2));
      const all = { nowMs: Date.now() + 1000, inUse: async () => new Set<string>(), minAgeMs: 0 };
      const freeDiskSpace = async (): Promise<void> => {
        rmSync(join(at, 'filler'));
        await collectImages(at, all);
      };
      await ready(pullerFor({ directory: at, freeDiskSpace }), { image: app('2') });
    } finally {
      await runCommand('umount', [at]);
    }
  });

  it('keeps the layers that it shares with an image that is collected during the download', async () => {
    const at = store();
    const authFile = join(directory, 'node-login.json');
    writeFileSync(authFile, JSON.stringify({ auths: { [registry.host]: { auth: logins[0]?.auth } } }));
    await pullerFor({ directory: at, authFile }).pull(app('1'));
    const all = { nowMs: Date.now() + 1000, inUse: async () => new Set<string>(), minAgeMs: 0 };
    const removed: unknown[] = [];
    // The puller asks its peers for each blob that it lacks.
    const fromPeers = async (): Promise<boolean> => {
      removed.push(...(await collectImages(at, all)).removed);
      return false;
    };
    const puller = pullerFor({
      directory: at,
      authFile,
      peers: { during: (_manifest, _signal, pull) => pull(fromPeers) },
    });
    expect(await puller.pull(app('2'))).toMatchObject({ name: app('2') });
    expect(removed).toHaveLength(1);
  });

  it('downloads a digest once, however many tasks request it concurrently', async () => {
    const puller = pullerFor();
    const owners = ['a', 'b', 'c', 'd', 'e'];
    const answers = await Promise.all(
      owners.map((owner, index) => ready(puller, { owner, image: app(index % 2 ? '1' : 'latest') })),
    );
    expect(new Set(answers.map(({ image }) => image.digest)).size).toBe(1);
  });

  it('backs off from 10 s to 5 min, and reports the back-off', async () => {
    const clock = new VirtualClock();
    const puller = pullerFor({ clock });
    const request = { image: app('none') };
    const delays: number[] = [];
    for (let turn = 0; turn < 7; turn++) {
      expect(await outcome(puller, request)).toMatchObject({ reason: 'ErrImagePull' });
      await clock.advance(2000);
      const answer = await outcome(puller, request);
      expect(answer).toMatchObject({ reason: 'ImagePullBackOff', message: expect.stringContaining('404') });
      const { retryAtMs } = answer as { retryAtMs: number };
      delays.push((retryAtMs - clock.now() + 2000) / 1000);
      await clock.advance(retryAtMs - clock.now());
    }
    expect(delays).toEqual([10, 20, 40, 80, 160, 300, 300]);
  });
});

describe('an image on the node', () => {
  it('that is missing and may not be pulled produces an event', async () => {
    const told: string[] = [];
    await outcome(pullerFor(), {
      policy: 'Never',
      onEvent: (type, reason) => void told.push(`${type} ${reason}`),
    });
    expect(told).toEqual(['Warning ErrImageNeverPull']);
  });

  it('that is private cannot be used by a task without credentials', async () => {
    const puller = pullerFor();
    const none = async (): Promise<Credential[]> => [];
    await ready(puller);
    expect(await outcome(puller, { logins: none, policy: 'Never' })).toMatchObject({
      reason: 'ErrImageNeverPull',
      message: expect.stringContaining('has none of the credentials'),
    });
    expect(await outcome(puller, { owner: 'other/main', logins: none })).toMatchObject({
      reason: 'ErrImagePull',
      message: expect.stringContaining('401'),
    });
    await ready(puller, { owner: 'third/main', policy: 'Never' });
  });

  it('is checked with the registry again if its policy is Always or its tag is latest', async () => {
    const puller = pullerFor();
    for (const image of [app('1'), app('latest')]) await ready(puller, { image });
    await registry.down();
    try {
      await ready(puller, { image: app('1') });
      for (const request of [{ policy: 'Always' as const }, { image: app('latest') }])
        expect(await outcome(puller, { owner: JSON.stringify(request), ...request })).toMatchObject({
          reason: 'ErrImagePull',
        });
    } finally {
      await registry.start();
    }
  });

  it('is checked again with a HEAD request, which does not count against pull limits', async () => {
    const puller = pullerFor();
    await ready(puller, { image: app('latest') });
    const manifests = () =>
      registry.log.match(/"(GET|HEAD) \/v2\/team\/app\/manifests\/\S+ HTTP\/\S+" 200/g) ?? [];
    const before = await eventually(
      'the registry has written its log',
      () => manifests().length > 0 && manifests().length,
    );
    await ready(puller, { owner: 'another/start', image: app('latest') });
    const after = await eventually(
      'the registry has written its log',
      () => manifests().length > before && manifests(),
    );
    expect(after.slice(before)).toEqual([expect.stringContaining('HEAD')]);
  });

  it('that was loaded manually runs without contacting a registry, even as latest', async () => {
    const at = store();
    await loadImage(at, archive, { name: app('latest') });
    await ready(pullerFor({ directory: at, registries: registriesOf({}) }), { image: app('latest') });
  });
});

describe('a full disk', () => {
  const mounts: string[] = [];
  afterAll(async () => {
    for (const path of mounts) await tryCommand('umount', [path]);
  });

  it('fails the pull with a clear reason, and keeps no partial files', async () => {
    const at = store();
    await runCommand('mount', ['-t', 'tmpfs', '-o', 'size=2m', 'tmpfs', at]);
    mounts.push(at);
    const answer = await outcome(pullerFor({ directory: at }), {});
    expect(answer).toMatchObject({
      reason: 'ErrImagePull',
      message: expect.stringMatching(/needs about .* are free/),
    });
    expect(await listImages(at)).toEqual([]);
    expect(readdirSync(at)).not.toContain('blobs');
  });
});

describe('a task', () => {
  const agent = new LocalAgent();
  beforeAll(async () => {
    const secret = Buffer.from(registry.dockerConfig()).toString('base64');
    await agent.client.create(Secret, {
      metadata: { name: 'login', namespace: 'default' },
      type: 'kubernetes.io/dockerconfigjson',
      data: { '.dockerconfigjson': secret },
    });
    await agent.up({}, { registries: registry.registries });
  });
  afterAll(() => agent.remove());

  it('runs an image that its pull secret allows, and reports the image ID', async () => {
    await agent.create(
      'pulls',
      { image: app('1'), command: ['sleep', '1000'] },
      { imagePullSecrets: [{ name: 'login' }] },
    );
    const { status } = await agent.running('pulls');
    expect(status.containerStatuses?.[0]?.imageID).toMatch(`${registry.host}/team/app@sha256:`);
    expect(agent.events.map(({ reason }) => reason)).toEqual(expect.arrayContaining(['Pulling', 'Pulled']));
    await agent.delete('pulls');
  });

  it("without a pull secret waits with the registry's error, and can be deleted immediately", async () => {
    await agent.create('refused', { image: app('1'), command: ['true'] });
    const waiting = (reason: string) =>
      agent.until('refused', reason, ({ status }) => {
        const found = status.containerStatuses?.[0]?.state.waiting;
        return found?.reason === reason && /401/.test(found.message ?? '');
      });
    await waiting('ErrImagePull');
    await waiting('ImagePullBackOff');
    await agent.delete('refused');
  });
});
