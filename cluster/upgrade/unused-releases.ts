/** Deletes the releases on this machine that nothing needs any more. */
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';

/**
 * Deletes the subdirectories of `directory`, except those that are or contain a path in `needed`, and those that a
 * container has mounted. Such a container, like the ingress proxy, can outlive many upgrades.
 */
export async function removeUnusedReleases(
  directory: string,
  needed: readonly (string | undefined)[],
): Promise<void> {
  const entries = await readdir(directory, { withFileTypes: true });
  const unused = new Set(
    entries
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => name)
      .filter((name) => !needed.some((path) => `${path}/`.startsWith(join(directory, name, '/')))),
  );
  for (const pid of await readdir('/proc').catch(ifMissing([]))) {
    if (unused.size === 0) return;
    if (!/^\d+$/.test(pid)) continue;
    const mounts = await readFile(`/proc/${pid}/mountinfo`, 'utf8').catch(
      ifMissing('', 'ESRCH', 'EINVAL', 'EACCES', 'EPERM'),
    );
    for (const name of unused) if (mounts.includes(`/${name}/dist`)) unused.delete(name);
  }
  for (const name of unused) await rm(join(directory, name), { recursive: true });
}
