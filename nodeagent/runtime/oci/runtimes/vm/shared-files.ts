/**
 * Exports the root file systems and volumes of a task's containers to its virtual machine. The agent mounts them below
 * one directory, from which the mounts propagate to virtiofsd:
 *
 *   containers/<cid>/root   a container's root
 *   containers/<cid>/<n>    a single file, such as /etc/hosts
 *   volumes/<key>           a directory. Containers share the mount, so that they also share its sockets and locks
 *
 * Invariant: the guest cannot change the directory itself, so the agent never follows a link that a guest has made. The
 * node enforces read-only mounts, because a privileged container controls the guest's kernel.
 */
import { existsSync } from 'node:fs';
import { chown, mkdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { KeyedQueue } from '../../../../../lib/keyed-queue.ts';
import { runStartCommand } from '../../../../start-command.ts';
import { isMountPoint, mountTmpfs, removeTaskDirectory } from '../../../../volumes/task-directory.ts';
import type { BindMount } from '../../../runtime.ts';
import { guestPaths } from './guest-script.ts';

/** Containers start concurrently, and only the first may mount a volume. */
const exporting = new KeyedQueue();

export class SharedFiles {
  /** The directory on the node. */
  readonly directory: string;

  constructor(machineDirectory: string) {
    this.directory = join(machineDirectory, 'private/share');
  }

  /** Creates the empty directory. Of the node's users, only root and `owner` can reach it. */
  async create(owner: number): Promise<void> {
    await mkdir(dirname(dirname(this.directory)), { mode: 0o711 });
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    await chown(dirname(this.directory), owner, owner);
    await mountTmpfs(this.directory, ['mode=755', 'size=1m']);
    // Leave the peer group of the parent mount, so that only the machine's own container receives the mounts.
    await runStartCommand('mount', ['--make-private', '--make-shared', this.directory]);
  }

  /** Exports a container's files, and returns their paths in the guest. */
  add(
    cid: string,
    { root, mounts }: { root: Pick<BindMount, 'source'>; mounts: readonly BindMount[] },
  ): Promise<{ rootPath: string; mounts: BindMount[] }> {
    return exporting.run(this.directory, async () => {
      // runc creates mount points in the root, so it is writable even if the container's view of it is not.
      const rootPath = await this.#export(`containers/${cid}/root`, { ...root, readOnly: false });
      const exported: BindMount[] = [];
      for (const [index, mount] of mounts.entries()) {
        const found = await stat(mount.source, { bigint: true });
        const readOnly = mount.readOnly && !mount.hasWriter;
        const name = found.isDirectory()
          ? `volumes/${found.dev}-${found.ino}-${readOnly ? 'ro' : 'rw'}`
          : `containers/${cid}/${index}`;
        exported.push({ ...mount, source: await this.#export(name, { ...mount, readOnly }) });
      }
      return { rootPath, mounts: exported };
    });
  }

  remove(cid: string): Promise<void> {
    return removeTaskDirectory(join(this.directory, 'containers', cid));
  }

  async #export(name: string, { source, readOnly }: Pick<BindMount, 'source' | 'readOnly'>): Promise<string> {
    const target = join(this.directory, name);
    if (await isMountPoint(target)) return join(guestPaths.share, name);
    const isDirectory = (await stat(source)).isDirectory();
    // A change of a mount's flags does not propagate, so the mount gets them at a place that virtiofsd cannot see.
    const staging = join(dirname(this.directory), isDirectory ? 'directory' : 'file');
    for (const place of [staging, target]) {
      await mkdir(isDirectory ? place : dirname(place), { recursive: true });
      if (!isDirectory && !existsSync(place)) await writeFile(place, '');
    }
    const options = `nosuid,nodev${readOnly ? ',ro' : ''}`;
    await runStartCommand('mount', ['--bind', '--make-private', '-o', options, source, staging]);
    await runStartCommand('mount', ['--bind', staging, target]).finally(() =>
      runStartCommand('umount', ['-c', staging]),
    );
    return join(guestPaths.share, name);
  }
}
