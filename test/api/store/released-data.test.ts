/**
 * Checks that data in every released store format still opens complete and unchanged. Each
 * `released/format-N.tar.gz` contains a store written by a release that used that format, with all of that
 * release's manifests applied, and the objects as that release served them.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Resource } from '../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { openEmbeddedStore } from '../../../api/store/embedded-store.ts';
import { testCluster } from '../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';

const archives = join(import.meta.dirname, 'released');

it.each(readdirSync(archives))('the objects in %s are unchanged', async (archive) => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-released-'));
  execFileSync('tar', ['-xzf', join(archives, archive), '-C', directory]);
  const lists = JSON.parse(readFileSync(join(directory, 'objects.json'), 'utf8')) as Record<
    string,
    AnyObject[]
  >;
  const clock = new VirtualClock();
  const store = await openEmbeddedStore(join(directory, 'store'), { clock, logger: silentLogger });
  const cluster = await testCluster({ store, clock });
  try {
    expect(Object.keys(lists).length).toBeGreaterThan(15);
    for (const [path, before] of Object.entries(lists)) {
      const { items } = await cluster.client.list(resourceAt(path));
      // Ignore additional objects that a newer server creates.
      const known = new Set(before.map(({ metadata }) => metadata.uid));
      expect(
        items.filter(({ metadata }) => known.has(metadata.uid)),
        path,
      ).toMatchObject(before.map(migrated));
    }
  } finally {
    await cluster.stop();
    await store.close();
    rmSync(directory, { recursive: true, force: true });
  }
});

/** The only migration: the StorageClass `local` allows its volumes to be expanded. */
function migrated(object: AnyObject): object {
  if (object.metadata.name !== 'local' || object['provisioner'] === undefined) return object;
  const { resourceVersion: _version, ...metadata } = object.metadata;
  return { ...object, metadata, allowVolumeExpansion: true };
}

/** Returns the resource for an API path such as `/apis/gantry.dev/v1/jobs`. */
function resourceAt(path: string): Resource<AnyObject> {
  const [plural = '', version = '', group = ''] = path.split('/').reverse();
  const isCore = group === 'api';
  const apiVersion = isCore ? version : `${group}/${version}`;
  return {
    group: isCore ? '' : group,
    version,
    apiVersion,
    plural,
    kind: '',
    namespaced: false,
  } as unknown as Resource<AnyObject>;
}
