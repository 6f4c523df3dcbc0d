import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { removeStrayDirectories, removeTaskDirectory } from '../../../nodeagent/volumes/task-directory.ts';
import { needs, root } from '../../kit/prerequisites.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-task-directory-'));
});
afterEach(() => void execFileSync('rm', ['-rf', directory]));

it('a task directory is removed even if it is nested deeper than the path length limit', async () => {
  const deep = Array.from({ length: 15 }, () => 'd'.repeat(200)).join('/');
  for (const half of ['upper', 'lower']) mkdirSync(join(directory, half, deep), { recursive: true });
  renameSync(join(directory, 'lower'), join(directory, 'upper', deep, 'lower'));
  await removeTaskDirectory(directory);
  expect(existsSync(directory)).toBe(false);
});

it('a stray directory that cannot be removed does not block the others', async () => {
  const deep = join(directory, ...Array.from({ length: 19 }, () => 'd'.repeat(200)));
  const names = ['b', 'c'];
  const tooLong = 'a'.repeat(250);
  mkdirSync(deep, { recursive: true });
  for (const name of [...names, tooLong]) mkdirSync(join(directory, 'volumes', name), { recursive: true });
  const volumes = join(deep, 'volumes');
  renameSync(join(directory, 'volumes'), volumes);
  await expect(removeStrayDirectories(volumes, new Set())).rejects.toThrow('too long');
  expect(readdirSync(volumes)).toEqual([tooLong]);
});

it(
  'the removal of a task directory spares the files of a volume whose mount is busy',
  needs(root),
  async () => {
    const [volume, task] = [join(directory, 'volume'), join(directory, 'task')];
    for (const path of [volume, join(task, 'mount')]) mkdirSync(path, { recursive: true });
    writeFileSync(join(volume, 'rows'), 'precious');
    execFileSync('mount', ['--bind', volume, join(task, 'mount')]);
    const file = await open(join(task, 'mount', 'rows'));
    await removeTaskDirectory(task).finally(() => file.close());
    expect([existsSync(task), readdirSync(volume)]).toEqual([false, ['rows']]);
  },
);
