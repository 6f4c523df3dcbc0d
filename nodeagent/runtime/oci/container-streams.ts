/**
 * In a container with a user namespace, the stdio pipes are owned by the host's root. This module changes
 * their owner to the container's user, as runc does without user namespaces, because many images reopen
 * /dev/stdout.
 */
import { chown, stat } from 'node:fs/promises';
import type { ContainerSpec } from '../runtime.ts';

/**
 * Makes the container's user the owner of its stdio pipes. Call after creating the container and before
 * starting it.
 */
export async function chownStdioPipes(
  pid: number,
  { userRange, user = { uid: 0, gid: 0 } }: Pick<ContainerSpec, 'userRange' | 'user'>,
): Promise<void> {
  if (!userRange) return;
  for (const stream of [0, 1, 2]) {
    const path = `/proc/${pid}/fd/${stream}`;
    if ((await stat(path)).isFIFO()) await chown(path, userRange.base + user.uid, userRange.base + user.gid);
  }
}
