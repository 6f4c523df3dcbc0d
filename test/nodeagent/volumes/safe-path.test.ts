import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:fs';
import {
  chmod,
  mkdir,
  mkdtemp,
  open as openFile,
  readFile,
  readlink,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { HostPathType } from '../../../api/kinds/tasks/volume-types/host-path.ts';
import { allowedRealPath, openHostPath, parseAllowedPaths } from '../../../nodeagent/volumes/host-path.ts';
import { handlePath, openBelow } from '../../../nodeagent/volumes/safe-path.ts';

let root = '';
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'gantry-paths-'));
  await mkdir(join(root, 'volume/inner'), { recursive: true });
  await mkdir(join(root, 'outside'));
  await writeFile(join(root, 'volume/inner/file'), 'inside');
  await writeFile(join(root, 'outside/secret'), 'outside');
  await symlink('../outside', join(root, 'volume/link'));
  await symlink('/etc/passwd', join(root, 'volume/inner/passwd'));
  await symlink('inner', join(root, 'volume/harmless'));
});
afterAll(() => rm(root, { recursive: true, force: true }));

describe('openBelow', () => {
  const open = async (path: string, create = false): Promise<string> => {
    const handle = await openBelow(join(root, 'volume'), path, { create });
    try {
      return await readlink(handlePath(handle));
    } finally {
      await handle.close();
    }
  };

  it('opens files and directories under the root', async () => {
    expect(await open('inner')).toBe(join(root, 'volume/inner'));
    expect(await open('./inner//file')).toBe(join(root, 'volume/inner/file'));
  });

  it.each([
    ['a link out', 'link/secret'],
    ['a link at the end', 'inner/passwd'],
    ['a link that stays inside', 'harmless/file'],
    ['two dots', '../outside'],
    ['two dots in the middle', 'inner/../../outside'],
    ['a file as a directory', 'inner/file/x'],
    ['what is not there', 'nothing'],
  ])('refuses %s', async (_what, path) => {
    await expect(open(path)).rejects.toThrow();
  });

  it('names the symbolic link in the error, without the path on the node', async () => {
    await expect(open('link/secret')).rejects.toThrow(/^"link" is not a .* symbolic links are not followed$/);
    await expect(open('inner/passwd')).rejects.toThrow(/^"passwd" is not a /);
  });

  it('gets a handle to a special file without opening it, which could have side effects', async () => {
    const pipe = join(root, 'volume/pipe');
    execFileSync('mkfifo', [pipe]);
    const handle = await openBelow(join(root, 'volume'), 'pipe');
    // ENXIO shows that the pipe has no reader, so `openBelow` did not open it.
    await expect(openFile(pipe, constants.O_WRONLY | constants.O_NONBLOCK)).rejects.toThrow(/ENXIO/);
    await handle.close();
  });

  it('creates missing directories, but not behind a symbolic link', async () => {
    expect(await open('new/deep', true)).toBe(join(root, 'volume/new/deep'));
    await expect(open('link/new', true)).rejects.toThrow();
    await expect(readFile(join(root, 'outside/new'))).rejects.toThrow();
  });

  it("creates directories with the volume's mode, so that non-root users can write to a subPath", async () => {
    await mkdir(join(root, 'open'));
    await chmod(join(root, 'open'), 0o2777);
    await (await openBelow(join(root, 'open'), 'a/b', { create: true })).close();
    for (const path of ['a', 'a/b'])
      expect((await stat(join(root, 'open', path))).mode & 0o7777).toBe(0o2777);
  });

  it('keeps its handle to the original directory if the path is later replaced by a link', async () => {
    await mkdir(join(root, 'volume/swapped'));
    await writeFile(join(root, 'volume/swapped/secret'), 'own');
    const handle = await openBelow(join(root, 'volume'), 'swapped');
    await rm(join(root, 'volume/swapped/secret'));
    await rm(join(root, 'volume/swapped'), { recursive: true });
    await symlink('../outside', join(root, 'volume/swapped'));
    await expect(readFile(`${handlePath(handle)}/secret`)).rejects.toThrow(/ENOENT/);
    await handle.close();
  });
});

describe('the allow-list of host paths', () => {
  it('is read from the flag', () => {
    expect(parseAllowedPaths('')).toEqual([]);
    expect(parseAllowedPaths('/data,/scratch/:rw')).toEqual([
      { path: '/data', writable: false },
      { path: '/scratch', writable: true },
    ]);
    expect(parseAllowedPaths('/data:ro')).toEqual([{ path: '/data', writable: false }]);
    expect(parseAllowedPaths('data')).toBeUndefined();
    expect(parseAllowedPaths('/data:rw:')).toBeUndefined();
  });

  const allow = (path: string, readOnly: boolean, ...entries: [string, boolean][]) =>
    allowedRealPath(
      join(root, path),
      readOnly,
      entries.map(([entry, writable]) => ({ path: join(root, entry), writable })),
    );

  it('allows paths under an entry, read-only unless the entry is writable', async () => {
    expect(await allow('volume/inner', true, ['volume', false])).toBe(join(root, 'volume/inner'));
    expect(await allow('volume', false, ['volume', true])).toBe(join(root, 'volume'));
    await expect(allow('volume', false, ['volume', false])).rejects.toThrow(/may only be mounted read-only/);
  });

  it('uses the most specific entry', async () => {
    await expect(allow('volume/inner', false, ['', true], ['volume/inner', false])).rejects.toThrow(
      /may only be mounted read-only/,
    );
  });

  it.each(['outside', 'volume/link', 'volume/nothing', 'volume-too'])('refuses %s', async (path) => {
    await expect(allow(path, true, ['volume', true])).rejects.toThrow(/does not exist or is not allowed/);
  });

  it('allows nothing when it is empty', async () => {
    await expect(allow('volume', true)).rejects.toThrow(/not allowed/);
  });

  const opened = async (path: string, type: HostPathType, { writable = true, subPath = '' } = {}) => {
    const wish = { path: join(root, path), type, subPath, readOnly: !writable };
    const handle = await openHostPath(wish, [{ path: join(root, 'volume'), writable }]);
    const stats = await handle.stat();
    await handle.close();
    return stats;
  };

  it('creates a missing directory or file for the OrCreate types, only where writing is allowed', async () => {
    expect((await opened('volume/a/b', 'DirectoryOrCreate')).isDirectory()).toBe(true);
    expect((await opened('volume/a/b/f', 'FileOrCreate')).size).toBe(0);
    await writeFile(join(root, 'volume/a/b/f'), 'kept');
    expect((await opened('volume/a/b/f', 'FileOrCreate')).size).toBe(4);
    await expect(opened('volume/c', 'DirectoryOrCreate', { writable: false })).rejects.toThrow(
      /does not exist/,
    );
    await expect(opened('outside/c', 'DirectoryOrCreate')).rejects.toThrow(/not allowed/);
    await expect(opened('volume/link/c', 'DirectoryOrCreate')).rejects.toThrow(/not allowed/);
  });

  it('opens sockets and devices of the requested type, and reports a type mismatch', async () => {
    const server = createServer().listen(join(root, 'volume/socket'));
    await once(server, 'listening');
    expect((await opened('volume/socket', 'Socket')).isSocket()).toBe(true);
    server.close();
    await expect(opened('volume/inner', 'Socket')).rejects.toThrow(/volume\/inner is not a Socket$/);
    await expect(opened('volume/inner', 'FileOrCreate')).rejects.toThrow(/is not a File$/);
    const device = await openHostPath({ path: '/dev/null', type: 'CharDevice', readOnly: true }, [
      { path: '/dev', writable: false },
    ]);
    expect((await device.stat()).isCharacterDevice()).toBe(true);
    await device.close();
  });

  it('checks the type against the host path, not its subPath', async () => {
    expect((await opened('volume/inner', 'Directory', { subPath: 'file' })).isFile()).toBe(true);
    expect((await opened('volume/inner', 'Directory', { subPath: 'new' })).isDirectory()).toBe(true);
  });
});
