/**
 * Changes the owner of a container's stdio pipes to the container's user. Many images need this, because they
 * reopen /dev/stdout. runc changes the owner itself only for containers without a user namespace. With a user
 * namespace, the pipes would stay owned by the host's root.
 */
import { chownSync, statSync } from 'node:fs';
import type { ContainerSpec } from '../runtime.ts';

/**
 * Makes the container's user the owner of its stdio pipes. Call after creating the container and before
 * starting it.
 */
export function chownStdioPipes(
  pid: number,
  { userRange, user = { uid: 0, gid: 0 } }: Pick<ContainerSpec, 'userRange' | 'user'>,
): void {
  if (!userRange) return;
  for (const stream of [0, 1, 2]) {
    const path = `/proc/${pid}/fd/${stream}`;
    if (statSync(path).isFIFO()) chownSync(path, userRange.base + user.uid, userRange.base + user.gid);
  }
}
