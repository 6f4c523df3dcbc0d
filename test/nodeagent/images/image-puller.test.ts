import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { readAccess } from '../../../nodeagent/images/image-access.ts';
import { writeName } from '../../../nodeagent/images/image-names.ts';
import { ImagePuller } from '../../../nodeagent/images/image-puller.ts';
import { imageDirectory } from '../../../nodeagent/images/image-store.ts';

test('a failed pull is retried on time even if the clock was set back', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-puller-'));
  const clock = new VirtualClock();
  const puller = new ImagePuller({ directory, clock });
  let failed: () => void = () => {};
  const failure = new Promise<void>((resolve) => (failed = resolve));
  // Nothing listens on port 9, so the pull fails.
  const wish = { owner: 'web', image: '127.0.0.1:9/web', logins: async () => [], onEvent: () => {} };
  const ask = () => puller.ensure({ ...wish, wake: () => failed() });
  try {
    expect(await ask()).toMatchObject({ reason: 'ContainerCreating' });
    await failure;
    clock.jump(-3_600_000);
    await clock.advance(5000);
    expect(await ask()).toMatchObject({ reason: 'ImagePullBackOff', retryAtMs: clock.now() + 5000 });
    await clock.advance(5000);
    expect(await ask()).toMatchObject({ reason: 'ContainerCreating' });
  } finally {
    await puller.stop();
    rmSync(directory, { recursive: true });
  }
});

test.each([
  ['loaded', 'ready'],
  ['pulled', 'waiting'],
] as const)('a missing tag of a stored image that the node has %s is %s', async (origin, state) => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-puller-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const digest = `sha256:${'1'.repeat(64)}`;
  mkdirSync(imageDirectory(directory, digest), { recursive: true });
  writeFileSync(join(imageDirectory(directory, digest), 'meta.json'), '{"config": {}}');
  await writeName(directory, 'shop:9', { digest, origin });
  const result = await new ImagePuller({ directory, clock: new VirtualClock() }).ensure({
    owner: 'web',
    image: 'shop:9',
    stored: { namespace: 'team', namespaceUid: 'uid' },
    logins: async () => [],
    wake: () => {},
    onEvent: () => {},
  });
  expect(result.state).toBe(state);
});

test('an image is public if it has no access list, but not if its list cannot be read', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-puller-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const hex = '1'.repeat(64);
  expect(await readAccess(directory, `sha256:${hex}`)).toBe('everybody');
  mkdirSync(join(directory, 'access', `${hex}.json`), { recursive: true });
  await expect(readAccess(directory, `sha256:${hex}`)).rejects.toMatchObject({ code: 'EISDIR' });
});
