// @module-tag ci
/** Tests how an agent creates, unlocks and grows encrypted volumes, on real images and without a cluster. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PersistentVolume, Secret } from '../../../api/kinds/resources.ts';
import { localVolumePath, volumeKeyName } from '../../../api/kinds/storage/encrypted-volume.ts';
import {
  isDataMissing,
  localProvisioner,
  mountErrorOf,
  provisionedByAnnotation,
} from '../../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { wholeUnits } from '../../../api/meta/quantity.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import {
  ClaimDirectories,
  type ClaimDirectoriesOptions,
} from '../../../nodeagent/volumes/claim-directories.ts';
import { persistentDirectoryIn, volumesOfStoppedNode } from '../../../nodeagent/volumes/stored-volumes.ts';
import { removeTaskDirectory, unmountBelow } from '../../../nodeagent/volumes/task-directory.ts';
import { imageDirectoryOf, imageFileOf, mountOfImage } from '../../../nodeagent/volumes/volume-image.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { eventually } from '../../kit/eventually.ts';
import { loopDevicesIn } from './loop-devices.ts';
import { filesWith } from './plain-text.ts';

let rootDirectory: string;
let path: string;
let client: Client;
const secretKey = { namespace: 'kube-system', name: volumeKeyName('pvc-1', 'n1') };
const volume = () => client.get(PersistentVolume, { name: 'pvc-1' });
/** Each call stands for a new agent process. */
const agent = (options: Partial<ClaimDirectoriesOptions> = {}) =>
  new ClaimDirectories({ rootDirectory, node: 'n1', client, clock: systemClock, encrypts: true, ...options });
const reboot = () => unmountBelow(rootDirectory);
const rows = (): string => readFileSync(join(path, 'rows'), 'utf8');

async function define(storage: string): Promise<void> {
  const metadata = { name: 'pvc-1', annotations: { [provisionedByAnnotation]: localProvisioner } };
  const spec = { nodeName: 'n1', local: { path }, capacity: { storage } };
  await client.create(PersistentVolume, { metadata, spec } as never);
}

async function written(storage = '8Mi'): Promise<void> {
  await define(storage);
  await agent().open(path);
  writeFileSync(join(path, 'rows'), 'precious');
  await runCommand('sync', ['--file-system', join(path, 'rows')]);
}

async function sized(storage: string): Promise<PersistentVolume> {
  const present = await volume();
  return { ...present, spec: { ...present.spec, capacity: { storage } } };
}

function expectRoomFor(storage: string): void {
  const { bavail, bsize } = statfsSync(path);
  expect(bavail * bsize).toBeGreaterThanOrEqual(wholeUnits(storage));
  expect(bavail * bsize).toBeLessThan(wholeUnits(storage) * 1.05 + 8 * 2 ** 20);
}

beforeEach(() => {
  rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-encrypted-'));
  path = localVolumePath(persistentDirectoryIn(rootDirectory), 'pvc-1', true);
  client = new FakeCluster(systemClock).client;
});
afterEach(async () => {
  await removeTaskDirectory(rootDirectory);
  await eventually('no loop device is left', async () => (await loopDevicesIn(rootDirectory)).length === 0);
});

it('is unreadable after a reboot, until an agent has fetched its key', async () => {
  await written();
  expectRoomFor('8Mi');
  await reboot();
  expect(await filesWith(['precious'], rootDirectory)).toEqual([]);
  expect(await volumesOfStoppedNode(rootDirectory)).toMatchObject([{ path, image: imageFileOf(path) }]);
  // An agent that is killed between the mount and the key leaves this state.
  await runCommand('mount', ['-o', 'loop', imageFileOf(path), mountOfImage(path)]);
  expect(existsSync(path)).toBe(false);
  await agent().note(await volume());
  expect(rows()).toBe('precious');
});

it('opens an image that version 0.3.0 has written', async () => {
  await define('8Mi');
  await execa('tar', ['-xzf', join(import.meta.dirname, 'released-encrypted.tar.gz'), '-C', rootDirectory]);
  await client.create(Secret, {
    metadata: secretKey,
    data: { key: Buffer.alloc(64, 'sample').toString('base64') },
  });
  await agent().open(path);
  expect(rows()).toBe('precious');
});

it('says that its key is missing or wrong, and has its data once the key is back', async () => {
  await written();
  await reboot();
  const { data } = await client.get(Secret, secretKey);
  await client.delete(Secret, secretKey);
  const missing = `the Secret kube-system/${secretKey.name}, does not exist`;
  await expect(agent().open(path)).rejects.toThrow(missing);
  await expect(agent().note(await volume())).rejects.toThrow(missing);
  expect(mountErrorOf(await volume())).toContain(missing);
  await client.create(Secret, { metadata: secretKey, data: { key: randomBytes(64).toString('base64') } });
  await expect(agent().open(path)).rejects.toThrow('its key does not decrypt it');
  await client.patch(Secret, secretKey, { type: 'merge', body: { data } });
  await agent().note(await volume());
  expect([rows(), isDataMissing(await volume())]).toEqual(['precious', false]);
});

it('needs the API server only while it is locked, and is not lost for that reason', async () => {
  await written();
  const refuse = () => Promise.reject(new ApiError('ServiceUnavailable', 'no answer'));
  const cutOff = agent({ client: interceptClient(client, { call: refuse }) });
  await cutOff.open(path);
  await reboot();
  await expect(cutOff.note(await volume())).rejects.toThrow('cannot be read: no answer');
  expect(isDataMissing(await volume())).toBe(false);
});

it('never becomes a plain directory', async () => {
  await define('1Pi');
  await expect(agent({ encrypts: false }).open(path)).rejects.toThrow('node n1 cannot encrypt volumes');
  await expect(agent().open(path)).rejects.toThrow('can spare only');
  expect([existsSync(path), existsSync(imageDirectoryOf(path))]).toEqual([false, false]);
  mkdirSync(path);
  await expect(agent().open(path)).rejects.toThrow('must be encrypted');
});

it('is not unmounted to grow while it is in use, and grows once it is not', async () => {
  await written();
  const held = join(rootDirectory, 'container');
  await runCommand('mount', ['--mkdir', '--bind', path, held]);
  // Where the kernel grows a mounted file system, both calls succeed. The second caller is wrong about its users.
  const growsInUse = await agent().grow(await sized('300Mi'), () => false);
  expect(await agent().grow(await sized('300Mi'), () => true)).toBe(growsInUse);
  expectRoomFor(growsInUse ? '300Mi' : '8Mi');
  await runCommand('umount', [held]);
  expect(await agent().grow(await sized('300Mi'), () => true)).toBe(true);
  expectRoomFor('300Mi');
  expect(statfsSync(path).files).toBeGreaterThanOrEqual(300 * 128);
  expect(rows()).toBe('precious');
});

it('is reported as broken after an I/O error, and is then mounted again', async () => {
  await written();
  await runCommand('xfs_io', ['-x', '-c', 'shutdown', mountOfImage(path)]);
  expect(await agent().problemAt(path)).toMatchObject({ isBroken: true });
  await agent().open(path);
  expect([rows(), await agent().problemAt(path)]).toEqual(['precious', undefined]);
});

describe('in all sizes, and during a failure', { tags: ['release'] }, () => {
  /** Returns false once the operation has no such step, and therefore ends normally. */
  async function isKilled(operation: string, storage: string, step: number): Promise<boolean> {
    const program = join(import.meta.dirname, 'killed-image-step.ts');
    const args = [program, operation, path, `${wholeUnits(storage)}`, `${step}`];
    const { data } = await client.get(Secret, secretKey);
    const { signal, stderr } = await execa(process.execPath, args, {
      reject: false,
      input: data?.['key'] ?? '',
    });
    expect(stderr).toBe('');
    return signal === 'SIGKILL';
  }

  it.each(['1Mi', '116Mi', '119Mi', '1Gi', '5Gi'])('holds the %s of its claim', async (storage) => {
    await written(storage);
    expectRoomFor(storage);
  });

  it('is completed by the next agent, with the same key, after a kill at any step of its creation', async () => {
    const data = { key: randomBytes(64).toString('base64') };
    await client.create(Secret, { metadata: secretKey, data });
    let step = 0;
    for (; await isKilled('createEncrypted', '8Mi', step); step++) {
      await written();
      await reboot();
      await agent().open(path);
      expect([rows(), (await client.get(Secret, secretKey)).data]).toEqual(['precious', data]);
      await removeTaskDirectory(persistentDirectoryIn(rootDirectory));
      await client.delete(PersistentVolume, { name: 'pvc-1' });
    }
    expect(step).toBeGreaterThan(10);
  });

  it('grows after a kill at any step', async () => {
    await written();
    const size = (step: number): string => `${20 + step * 10}Mi`;
    let [step, tornSuperblocks] = [0, 0];
    for (; await isKilled('growEncrypted', size(step), step); step++) {
      // resize2fs writes the superblock in pieces, so a kill of that program can leave it with a wrong checksum.
      if (existsSync(`${imageFileOf(path)}.superblock`)) {
        await runCommand('xfs_io', ['-c', 'pwrite 2044 4', imageFileOf(path)]);
        tornSuperblocks++;
      }
      await agent().open(path);
      expect(await agent().grow(await sized(size(step)), () => true)).toBe(true);
      expectRoomFor(size(step));
      expect(rows()).toBe('precious');
    }
    expect(step).toBeGreaterThan(10);
    expect(tornSuperblocks).toBeGreaterThan(0);
    await reboot();
    await runCommand('e2fsck', ['-fn', imageFileOf(path)]);
  });
});
