/** The user's registries.conf and logins. test/e2e/image-copies.test.ts uses them with a real registry. */
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { userLogins } from '../../../../nodeagent/images/registry/user-logins.ts';
import { requireReference } from '../../../../operations/build/cluster-images.ts';
import { userEndpoints } from '../../../../operations/build/copy/user-registries.ts';
import { needs, root } from '../../../kit/prerequisites.ts';
import { scratchPath } from '../../../kit/scratch-path.ts';

const HOME = scratchPath('gantry-settings-');
afterEach(() => rmSync(HOME, { recursive: true, force: true }));

function write(name: string, text: string): string {
  const file = join(HOME, name);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text, { mode: 0o755 });
  return file;
}

async function placesOf(image: string, conf: string): Promise<string[]> {
  write('.config/containers/registries.conf', conf);
  const { endpoints } = await userEndpoints(requireReference(image), { HOME });
  return endpoints.map(({ url, repository }) => `${url}/${repository}`);
}

const loginsWith = (env: Record<string, string>) =>
  userLogins(['a.example'], {
    env: { HOME, XDG_RUNTIME_DIR: HOME, PATH: `${HOME}/bin:/usr/bin:/bin`, ...env },
    signal: new AbortController().signal,
    onOutput: (line) => expect.fail(line),
  });

it('mirrors come before the location, and the longest prefix applies', async () => {
  const conf = `[[registry]]
location = "docker.io"
mirror = [{ location = "cache.example/hub" }, { location = "pinned.example", pull-from-mirror = "digest-only" }]
[[registry]]
prefix = "docker.io/acme"
location = "own.example:5000/copies"`;
  expect(await placesOf('redis', conf)).toEqual([
    'https://cache.example/v2/hub/library/redis',
    'https://registry-1.docker.io/v2/library/redis',
  ]);
  expect(await placesOf(`redis@sha256:${'1'.repeat(64)}`, conf)).toHaveLength(3);
  expect(await placesOf('acme/shop', conf)).toEqual(['https://own.example:5000/v2/copies/shop']);
  expect(await placesOf('acme2/shop', conf)).toHaveLength(2);
});

it('a blocked registry and an invalid file are refused with the name of the file', async () => {
  await expect(
    placesOf('eu.a.example/shop', '[[registry]]\nprefix = "*.a.example"\nblocked = true'),
  ).rejects.toThrow('registries.conf blocks the registry *.a.example');
  await expect(placesOf('redis', '[[registry]\n')).rejects.toThrow('registries.conf: ');
});

it("a helper's login comes before those in the files of Docker", async () => {
  const auths = (user: string) => ({ auths: { 'a.example': { auth: btoa(`${user}:x`) } } });
  write('containers/auth.json', JSON.stringify(auths('buildah')));
  write('docker/config.json', JSON.stringify({ ...auths('docker'), credHelpers: { 'a.example': 'own' } }));
  write('bin/docker-credential-own', `#!/bin/sh\necho '{"Username": "helper", "Secret": "x"}'\n`);
  const logins = await loginsWith({ DOCKER_CONFIG: join(HOME, 'docker') });
  expect(logins.map(({ auth = '' }) => atob(auth))).toEqual(['buildah:x', 'helper:x', 'docker:x']);
});

it("under sudo, the invoking user's podman login counts", needs(root), async () => {
  write(
    'bob/.config/containers/auth.json',
    JSON.stringify({ auths: { 'a.example': { auth: btoa('bob:x') } } }),
  );
  expect(await loginsWith({ SUDO_UID: '65534', SUDO_GID: '65534', SUDO_HOME: join(HOME, 'bob') })).toEqual([
    { scope: 'a.example', auth: btoa('bob:x') },
  ]);
});

it("under sudo, the invoking user's helper runs as that user", needs(root), async () => {
  write('alice/.docker/config.json', '{"credsStore": "own"}');
  const helper = write(
    'bin/docker-credential-own',
    `#!/bin/sh\necho "{\\"Username\\": \\"$(id -u)\\", \\"Secret\\": \\"$HOME\\"}"\n`,
  );
  for (const each of [HOME, dirname(helper), helper]) chmodSync(each, 0o755);
  const home = join(HOME, 'alice');
  expect(await loginsWith({ SUDO_UID: '65534', SUDO_GID: '65534', SUDO_HOME: home })).toEqual([
    { scope: 'a.example', auth: btoa(`65534:${home}`) },
  ]);
});
