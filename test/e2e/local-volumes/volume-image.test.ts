// @module-tag ci
/** Tests the hard size limit of local volumes on real images, without a cluster. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PersistentVolume } from '../../../api/kinds/resources.ts';
import {
  isDataMissing,
  localProvisioner,
  provisionedByAnnotation,
} from '../../../api/kinds/storage/volume-names.ts';
import { wholeUnits } from '../../../api/meta/quantity.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { ClaimDirectories } from '../../../nodeagent/volumes/claim-directories.ts';
import { spaceOf } from '../../../nodeagent/volumes/disk-reserve.ts';
import { storedVolumes, volumesOfStoppedNode } from '../../../nodeagent/volumes/stored-volumes.ts';
import { mountsBelow, removeTaskDirectory, unmountBelow } from '../../../nodeagent/volumes/task-directory.ts';
import {
  growImage,
  imageDirectoryOf,
  imageFileOf,
  mountOfImage,
} from '../../../nodeagent/volumes/volume-image.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { eventually } from '../../kit/eventually.ts';
import { loopDevicesIn } from './loop-devices.ts';

const mebibyte = 2 ** 20;

describe('the image of a volume', () => {
  let rootDirectory: string;
  let path: string;
  let client: Client;
  const volume = () => client.get(PersistentVolume, { name: 'pvc-1' });
  /** Each call stands for a new agent process. */
  const agent = () =>
    new ClaimDirectories({ rootDirectory, node: 'n1', client, clock: systemClock, mountsImages: true });
  const reboot = () => unmountBelow(rootDirectory);
  const available = (): number => statfsSync(path).bavail * statfsSync(path).bsize;

  async function define(storage: string, name = 'pvc-1'): Promise<void> {
    const path = join(rootDirectory, 'persistent', name);
    const metadata = { name, annotations: { [provisionedByAnnotation]: localProvisioner } };
    const spec = { nodeName: 'n1', local: { path }, capacity: { storage } };
    await client.create(PersistentVolume, { metadata, spec } as never);
  }

  async function written(storage = '8Mi'): Promise<void> {
    await define(storage);
    await agent().open(path);
    writeFileSync(join(path, 'rows'), 'precious');
  }

  function expectRoomFor(storage: string): void {
    expect(available()).toBeGreaterThanOrEqual(wholeUnits(storage));
    expect(available()).toBeLessThan(wholeUnits(storage) * 1.005 + 3 * mebibyte);
  }

  beforeEach(() => {
    rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-images-'));
    path = join(rootDirectory, 'persistent/pvc-1');
    client = new FakeCluster(systemClock).client;
  });
  afterEach(async () => {
    await removeTaskDirectory(rootDirectory);
    await eventually('no loop device is left', async () => (await loopDevicesIn(rootDirectory)).length === 0);
  });

  it.each(['8Mi', '100Mi', '218Mi', '220Mi', '500M', '1Gi'])(
    'of %s holds that much, and grows',
    async (size) => {
      await define(size);
      const claims = agent();
      await Promise.all([claims.open(path), claims.open(path)]);
      expect([readdirSync(path), statSync(path).mode & 0o777]).toEqual([[], 0o777]);
      expectRoomFor(size);
      await growImage(path, wholeUnits('1500Mi'));
      expectRoomFor('1500Mi');
      await reboot();
      await agent().open(path);
      expectRoomFor('1500Mi');
    },
  );

  it('looks missing rather than empty while it is not mounted, and is mounted without the API server', async () => {
    await written();
    await reboot();
    expect(existsSync(path)).toBe(false);
    expect(await storedVolumes(rootDirectory)).toMatchObject([{ name: 'pvc-1', image: imageFileOf(path) }]);
    client = { ...client, list: () => Promise.reject(new Error('unreachable')) };
    await agent().open(path);
    expect(readFileSync(join(path, 'rows'), 'utf8')).toBe('precious');
  });

  it('is kept by a node that leaves only if it holds files, and is not left mounted', async () => {
    await written();
    await reboot();
    expect(await volumesOfStoppedNode(rootDirectory)).toMatchObject([{ image: imageFileOf(path) }]);
    expect(await mountsBelow(rootDirectory)).toEqual([]);
    await agent().open(path);
    rmSync(join(path, 'rows'));
    await reboot();
    expect(await volumesOfStoppedNode(rootDirectory)).toEqual([]);
  });

  it('is never formatted again, even if it cannot be mounted', async () => {
    await written();
    await reboot();
    writeFileSync(imageFileOf(path), 'damaged');
    await expect(agent().open(path)).rejects.toThrow('mount');
    await expect(agent().note(await volume())).rejects.toThrow('mount');
    expect(isDataMissing(await volume())).toBe(true);
    expect(await volumesOfStoppedNode(rootDirectory)).toHaveLength(1);
    expect(readFileSync(imageFileOf(path), 'utf8')).toBe('damaged');
  });

  it('is completed after the agent was killed while creating, linking or growing it', async () => {
    mkdirSync(mountOfImage(path), { recursive: true });
    writeFileSync(join(imageDirectoryOf(path), 'unfinished'), 'half formatted');
    expect(await storedVolumes(rootDirectory)).toEqual([]);
    await written();
    rmSync(path);
    await agent().open(path);
    truncateSync(imageFileOf(path), 320 * mebibyte);
    await growImage(path, 100 * mebibyte);
    await growImage(path, 50 * mebibyte);
    expectRoomFor('100Mi');
    expect(readFileSync(join(path, 'rows'), 'utf8')).toBe('precious');
  });

  it('keeps every synced file through a power loss', async () => {
    await written();
    execFileSync('sync', [join(path, 'rows'), path]);
    // Stop the file system without writing anything that is still in memory.
    await runCommand('xfs_io', ['-x', '-c', 'shutdown', mountOfImage(path)]);
    await reboot();
    await agent().mountImages();
    expect(readFileSync(join(path, 'rows'), 'utf8')).toBe('precious');
  });

  it("gives way to a directory, and does not grow, if the node's disk has no room", async () => {
    await written();
    await expect(growImage(path, 2 ** 50)).rejects.toThrow("of the node's disk, which can spare only");
    await agent().remove(path);
    await client.delete(PersistentVolume, { name: 'pvc-1' });
    expect([readdirSync(join(rootDirectory, 'persistent')), await mountsBelow(rootDirectory)]).toEqual([
      [],
      [],
    ]);
    await define('1Pi');
    const claims = agent();
    await claims.open(path);
    expect([lstatSync(path).isDirectory(), existsSync(imageDirectoryOf(path))]).toEqual([true, false]);
    expect(claims.takeFallbackReason('pvc-1')).toContain('can spare only');
  });

  describe('during a failure', { tags: ['release'] }, () => {
    /** Returns false once the operation has no such step, and therefore ends normally. */
    async function isKilled(operation: string, storage: string, step: number): Promise<boolean> {
      const program = join(import.meta.dirname, 'killed-image-step.ts');
      const args = [program, operation, path, `${wholeUnits(storage)}`, `${step}`];
      const { signal, stderr } = await execa(process.execPath, args, { reject: false });
      expect(stderr).toBe('');
      return signal === 'SIGKILL';
    }

    async function expectOneDirectDevice(): Promise<void> {
      const devices = () =>
        runCommand('losetup', ['--list', '--noheadings', '--raw', '--output', 'DIO,BACK-FILE']);
      const own = await eventually('one loop device is left', async () => {
        const lines = (await devices()).split('\n').filter((line) => line.includes(rootDirectory));
        return lines.length === 1 ? lines : undefined;
      });
      expect(own).toEqual([`1 ${imageFileOf(path)}`]);
    }

    it('is completed by the next agent after a kill at any step of its creation', async () => {
      let step = 0;
      for (; await isKilled('createImage', '8Mi', step); step++) {
        await written();
        expectRoomFor('8Mi');
        await expectOneDirectDevice();
        await agent().remove(path);
        await client.delete(PersistentVolume, { name: 'pvc-1' });
      }
      expect(step).toBeGreaterThan(10);
    });

    it.each(['a restart of the agent', 'a power loss'])(
      'grows after a kill at any step, and %s',
      async (then) => {
        await written();
        execFileSync('sync', [join(path, 'rows'), path]);
        const size = (step: number): string => `${100 + step * 40}Mi`;
        let step = 0;
        for (; await isKilled('growImage', size(step), step); step++) {
          if (then === 'a power loss') {
            await runCommand('xfs_io', ['-x', '-c', 'shutdown', mountOfImage(path)]);
            await reboot();
          }
          await agent().mountImages();
          await growImage(path, wholeUnits(size(step)));
          expectRoomFor(size(step));
          expect(readFileSync(join(path, 'rows'), 'utf8')).toBe('precious');
          await expectOneDirectDevice();
        }
        expect(step).toBeGreaterThan(5);
        await reboot();
        await runCommand('xfs_repair', ['-n', '-f', imageFileOf(path)]);
      },
    );

    it("leaves the node's disk to larger claims, and its reserve free, when many start at once", async () => {
      const [disk, persistent] = [join(rootDirectory, 'disk'), join(rootDirectory, 'persistent')];
      await runCommand('mkfs.xfs', ['-q', '-d', `file,name=${disk},size=8g`]);
      await runCommand('mount', ['--mkdir', '-o', 'loop', disk, persistent]);
      const claims = agent();
      const imagesOf = async (storage: string, count: number): Promise<number> => {
        const names = Array.from({ length: count }, (_, at) => `${storage.toLowerCase()}-${at}`);
        for (const name of names) await define(storage, name);
        await Promise.all(names.map((name) => claims.open(join(persistent, name))));
        return names.filter((name) => existsSync(imageFileOf(join(persistent, name)))).length;
      };
      expect(await imagesOf('1Mi', 30)).toBe(2);
      expect(claims.takeFallbackReason('1mi-29')).toContain('request at least 150Mi');
      expect(await imagesOf('2Gi', 4)).toBe(3);
      const { sizeBytes, freeBytes } = await spaceOf(persistent);
      expect(freeBytes).toBeGreaterThanOrEqual(sizeBytes / 10);
    });
  });
});
