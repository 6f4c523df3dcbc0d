import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PersistentVolume } from '../../../api/kinds/resources.ts';
import {
  hasData,
  hasDataAnnotation,
  isDataMissing,
  mountErrorAnnotation,
  mountErrorOf,
} from '../../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { ClaimDirectories } from '../../../nodeagent/volumes/claim-directories.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';

describe('the directory of a claim', () => {
  let rootDirectory: string;
  let path: string;
  const clock = new VirtualClock();
  let client: Client;
  let claims: ClaimDirectories;
  const volume = () => client.get(PersistentVolume, { name: 'pvc-1' });
  const open = (as = claims) => as.open(path);
  const away = (): Promise<never> =>
    Promise.reject(new ApiError('ServiceUnavailable', 'the API server is down'));
  const claimsWith = (changes: Partial<Client> = {}) =>
    new ClaimDirectories({
      rootDirectory,
      node: 'n1',
      client: { ...client, ...changes },
      clock,
    });

  beforeEach(async () => {
    rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-claims-'));
    path = join(rootDirectory, 'persistent/pvc-1');
    client = new FakeCluster(systemClock).client;
    claims = claimsWith();
    const spec = { nodeName: 'n1', local: { path }, claimRef: { namespace: 'default', name: 'data' } };
    await client.create(PersistentVolume, { metadata: { name: 'pvc-1' }, spec } as never);
  });
  afterEach(() => rmSync(rootDirectory, { recursive: true }));

  it('is created world-writable for its first task, and the volume is marked as having data', async () => {
    expect(await open()).toBe(path);
    expect(statSync(path).mode & 0o777).toBe(0o777);
    expect(hasData(await volume())).toBe(true);
  });

  it('is not recreated when missing, and the error names the claim and the fix', async () => {
    await open();
    rmSync(path, { recursive: true });
    await expect(open()).rejects.toThrow(
      /^the data of volume pvc-1 of claim "data" is missing from node n1.*gantry annotate pv pvc-1 gantry.dev\/has-data-/,
    );
    expect(existsSync(path)).toBe(false);
  });

  it('is recreated once after the has-data annotation is removed', async () => {
    await open();
    rmSync(path, { recursive: true });
    const body = { metadata: { annotations: { [hasDataAnnotation]: null } } };
    await client.patch(PersistentVolume, { name: 'pvc-1' }, { type: 'merge', body });
    expect(await open()).toBe(path);
    rmSync(path, { recursive: true });
    await expect(open()).rejects.toThrow('is missing from node n1');
  });

  it('replaces the link to a lost image only after the has-data annotation is removed', async () => {
    await open();
    rmSync(path, { recursive: true });
    symlinkSync('pvc-1.image/mount/data', path);
    await expect(open()).rejects.toThrow('is missing from node n1');
    const body = { metadata: { annotations: { [hasDataAnnotation]: null } } };
    await client.patch(PersistentVolume, { name: 'pvc-1' }, { type: 'merge', body });
    await open();
    expect(statSync(path).isDirectory()).toBe(true);
  });

  it('is mounted without the API server if it exists, but is not created without it', async () => {
    const cutOff = claimsWith({ list: away, patch: away });
    await expect(open(cutOff)).rejects.toThrow('the API server is down');
    mkdirSync(path, { recursive: true });
    expect(await open(cutOff)).toBe(path);
  });

  it('is reported as held, with a recent error, while its image cannot be mounted', async () => {
    await open();
    expect(await claims.heldPaths()).toEqual([path]);
    rmSync(path, { recursive: true });
    mkdirSync(`${path}.image`);
    writeFileSync(`${path}.image/disk.xfs`, 'data');
    // A file in place of the mount point makes the mount fail before any program runs.
    writeFileSync(`${path}.image/mount`, '');
    const report = async () => {
      await claims.note(await volume()).catch(() => {});
      return [isDataMissing(await volume()), mountErrorOf(await volume()), await claims.heldPaths()];
    };
    expect(await report()).toEqual([true, expect.stringContaining('ENOTDIR'), [path]]);
    const body = { metadata: { annotations: { [mountErrorAnnotation]: 'an earlier error' } } };
    await client.patch(PersistentVolume, { name: 'pvc-1' }, { type: 'merge', body });
    expect(await report()).toEqual([true, 'an earlier error', [path]]);
    await clock.advance(60_000);
    expect(await report()).toEqual([true, expect.stringContaining('ENOTDIR'), [path]]);
    rmSync(`${path}.image`, { recursive: true });
    expect(await report()).toEqual([true, undefined, []]);
  });

  it('is marked as having data only if a previous agent created it', async () => {
    await claims.note(await volume());
    expect(hasData(await volume())).toBe(false);
    mkdirSync(path, { recursive: true });
    await claims.note(await volume());
    expect(hasData(await volume())).toBe(true);
  });
});
