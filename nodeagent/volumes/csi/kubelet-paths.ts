/**
 * Manages the directories in /var/lib/kubelet on which drivers mount volumes. Every `path` is as the driver's
 * container sees it; on a shared machine it is below the node's host root.
 *
 * The directories also record how far a mount has come. The parent of a path exists for as long as the driver
 * may have mounted something there. The file `published.json` beside a target says that the driver has finished.
 *
 * Invariant: only empty directories are removed, so no file of a volume is ever deleted. Nothing here reads a
 * mount point, so a file system that hangs cannot block the agent.
 */
import { existsSync } from 'node:fs';
import { mkdir, readFile, realpath, rm, rmdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { hasCode } from '../../../lib/errors.ts';
import { mountPoints } from '../../mounts.ts';

/** What the agent must know about a published volume to restart a container without the API server. */
export interface Publication {
  appliesFsGroup: boolean;
}

export class KubeletPaths {
  readonly #hostRoot: string;

  constructor(hostRoot: string) {
    this.#hostRoot = hostRoot;
  }

  onMachine(path: string): string {
    return join(this.#hostRoot, path);
  }

  /** Creates the parent of a target path. According to the CSI specification, the driver creates the target itself. */
  async prepareTarget(target: string): Promise<void> {
    await mkdir(dirname(this.onMachine(target)), { recursive: true, mode: 0o711 });
    await this.forgetPublication(target);
  }

  async prepareStaging(path: string): Promise<void> {
    if (!(await this.isMounted(path))) await mkdir(this.onMachine(path), { recursive: true, mode: 0o711 });
  }

  isPrepared(path: string): boolean {
    return existsSync(dirname(this.onMachine(path)));
  }

  async isMounted(path: string): Promise<boolean> {
    const parent = dirname(this.onMachine(path));
    // The mount table lists paths without symlinks.
    const real = join(await realpath(parent).catch(() => parent), basename(path));
    return (await mountPoints()).includes(real);
  }

  /** Returns undefined unless the target is published. Checks the mount too, as `published.json` outlives a reboot. */
  async publication(target: string): Promise<Publication | undefined> {
    if (!(await this.isMounted(target))) return undefined;
    return readFile(this.#publicationFile(target), 'utf8')
      .then(JSON.parse)
      .catch(() => undefined);
  }

  savePublication(target: string, publication: Publication): Promise<void> {
    return writeFile(this.#publicationFile(target), JSON.stringify(publication), { mode: 0o600 });
  }

  forgetPublication(target: string): Promise<void> {
    return rm(this.#publicationFile(target), { force: true });
  }

  /** Removes a directory and its parents below `root`, as far as they are empty. Throws if it is mounted. */
  async remove(path: string, root: string): Promise<void> {
    if (await this.isMounted(path))
      throw new Error(`the driver reported success, but ${path} is still mounted`);
    for (let each = path; each.startsWith(`${root}/`); each = dirname(each))
      try {
        await rmdir(this.onMachine(each));
      } catch (error) {
        if (hasCode(error, 'ENOTEMPTY', 'ENOTDIR')) return;
        if (!hasCode(error, 'ENOENT')) throw error;
      }
  }

  #publicationFile(target: string): string {
    return join(dirname(this.onMachine(target)), 'published.json');
  }
}
