import { chmod, mkdir, mkdtemp, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { applyFsGroup } from '../../../nodeagent/volumes/volume-group.ts';

/** Only root can change a file's group to one that it is not a member of. */
const group = process.getuid?.() === 0 ? 4321 : (process.getgid?.() ?? 0);

describe("a volume's fsGroup", () => {
  let root = '';
  const inside = (path = ''): string => join(root, 'volume', path);
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'gantry-group-'));
    await mkdir(inside('deep/er'), { recursive: true });
    await writeFile(inside('deep/er/file'), '');
    await chmod(inside('deep/er/file'), 0o600);
    await writeFile(inside('tool'), '');
    await chmod(inside('tool'), 0o4755);
    await writeFile(join(root, 'outside'), '');
    await chmod(join(root, 'outside'), 0o600);
    await symlink('../outside', inside('link'));
  });
  afterEach(() => rm(root, { recursive: true, force: true }));

  const seen = async (path?: string): Promise<string> => {
    const { gid, mode } = await stat(inside(path));
    return `${gid === group} ${(mode & 0o7777).toString(8)}`;
  };

  it('owns and can write all files, and is inherited by new ones', async () => {
    await chmod(inside(), 0o711);
    await applyFsGroup(inside(), group);
    expect(await seen()).toBe('true 2771');
    expect(await seen('deep/er')).toMatch(/^true 277\d$/);
    expect(await seen('deep/er/file')).toBe('true 660');
    expect(await seen('tool')).toBe('true 4775');
  });

  it('is not applied to the target of a symbolic link', async () => {
    await applyFsGroup(inside(), group);
    expect((await stat(join(root, 'outside'))).mode & 0o777).toBe(0o600);
  });

  it('is not reapplied with OnRootMismatch if the root directory already matches', async () => {
    await applyFsGroup(inside(), group, 'OnRootMismatch');
    await chmod(inside('deep/er/file'), 0o600);
    await applyFsGroup(inside(), group, 'OnRootMismatch');
    expect(await seen('deep/er/file')).toBe('true 600');
    await applyFsGroup(inside(), group, 'Always');
    expect(await seen('deep/er/file')).toBe('true 660');
  });
});
