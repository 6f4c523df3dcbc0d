import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  truncateSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { populateVolume, unfinishedMarker } from '../../../nodeagent/volumes/populate-volume.ts';
import { linux, needs } from '../../kit/prerequisites.ts';
import { directoryWith, type Files } from '../../operations/compose/projects.ts';

function prepared(files: Files = {}) {
  const directory = directoryWith({ 'image/a': 'one', 'image/sub/b': 'two', ...files });
  const at = (path: string): string => join(directory, path);
  mkdirSync(at('volume'), { recursive: true });
  return { at, populate: () => populateVolume(at('volume'), at('image')) };
}

describe('populating a volume', needs(linux), () => {
  test('copies files, links and modes, also for two tasks at once', async () => {
    const { at, populate } = prepared();
    symlinkSync('a', at('image/link'));
    chmodSync(at('image'), 0o750);
    chmodSync(at('image/a'), 0o4755);
    await Promise.all([populate(), populate()]);
    expect(readdirSync(at('volume'))).toEqual(['a', 'link', 'sub']);
    expect(readlinkSync(at('volume/link'))).toBe('a');
    expect(['volume', 'volume/a'].map((path) => statSync(at(path)).mode & 0o7777)).toEqual([0o750, 0o755]);
  });

  test('refuses a large sparse file before it writes anything', async () => {
    const { at, populate } = prepared();
    truncateSync(at('image/sub/b'), 3 * 2 ** 30);
    await expect(populate()).rejects.toThrow('larger than 2 GiB');
    expect(readdirSync(at('volume'))).toEqual([]);
  });

  test('stops when it is cancelled', async () => {
    const { at } = prepared();
    await expect(populateVolume(at('volume'), at('image'), { isCancelled: () => true })).rejects.toThrow(
      'cancelled',
    );
    expect(readdirSync(at('volume'))).toEqual([unfinishedMarker]);
  });

  test('lets the fsGroup write', async () => {
    const { at } = prepared();
    await populateVolume(at('volume'), at('image'), { fsGroup: statSync(at('volume')).gid });
    expect(['volume', 'volume/a'].map((path) => statSync(at(path)).mode & 0o2060)).toEqual([0o2060, 0o60]);
  });

  test('leaves a volume with data alone', async () => {
    const { at, populate } = prepared({ 'volume/data': '' });
    await populate();
    expect(readdirSync(at('volume'))).toEqual(['data']);
  });

  test('continues a copy that was interrupted', async () => {
    const { at, populate } = prepared({ 'volume/a': 'kept', [`volume/${unfinishedMarker}/file`]: 't' });
    await populate();
    expect(['a', 'sub/b'].map((path) => readFileSync(at(`volume/${path}`), 'utf8'))).toEqual(['kept', 'two']);
    expect(readdirSync(at('volume'))).toEqual(['a', 'sub']);
  });

  test('does not follow a link in the volume', async () => {
    const { at, populate } = prepared({ [`volume/${unfinishedMarker}/file`]: '', 'outside/own': '' });
    symlinkSync(at('outside'), at('volume/sub'));
    await expect(populate()).rejects.toThrow(/ENOTDIR|ELOOP/);
    expect(readdirSync(at('outside'))).toEqual(['own']);
  });
});
