import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { mountPointsHook } from '../../../nodeagent/hooks/mount-points.ts';
import type { BindMount } from '../../../nodeagent/runtime/runtime.ts';
import { writeProjected } from '../../../nodeagent/volumes/projected-files.ts';

let [home, outer, inner] = ['', '', ''];
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'gantry-mount-points-'));
  [outer, inner] = [join(home, 'outer'), join(home, 'inner')];
  for (const directory of [outer, inner]) mkdirSync(directory);
});
afterEach(() => rmSync(home, { recursive: true }));

async function nest(volume: BindMount['volume'], destination: string, source = inner): Promise<void> {
  const mounts = [
    { source: outer, destination: '/app/', readOnly: true, volume },
    { source, destination, readOnly: false },
  ];
  await mountPointsHook({ spec: { mounts } } as Start);
}
const write = (text: string, ...paths: string[]): Promise<void> =>
  writeProjected(
    outer,
    paths.map((path) => ({ path, mode: 0o644, content: Buffer.from(text) })),
  );

it('mount points in a projected volume survive updates of the files around them', async () => {
  await write('1', 'conf/a', 'conf/gone');
  await nest('projected', '/app/conf/keys');
  await nest('projected', '/app/file', import.meta.filename);
  const inodes = (): number[] => ['conf/keys', 'file'].map((path) => statSync(join(outer, path)).ino);
  const before = inodes();
  expect(readFileSync(join(outer, 'conf/a'), 'utf8')).toBe('1');
  await write('2', 'conf/a', 'conf/new');
  expect(inodes()).toEqual(before);
  expect(readdirSync(join(outer, 'conf')).sort()).toEqual(['a', 'keys', 'new']);
  expect(readFileSync(join(outer, 'conf/a'), 'utf8')).toBe('2');
});

it('no mount point is created through a symlink', async () => {
  symlinkSync(inner, join(outer, 'link'));
  await nest('directory', '/app/link/keys');
  expect(readdirSync(inner)).toEqual([]);
});

it('no mount point is created in a read-only hostPath', async () => {
  await nest('hostPath', '/app/keys');
  expect(readdirSync(outer)).toEqual([]);
});
