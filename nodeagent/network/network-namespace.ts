/**
 * Creates a network namespace that persists as a bind-mounted file. For a task with a user namespace, both
 * are created together, so that a process that enters the user namespace (as `runc exec` does) may also enter
 * the network namespace.
 */
// Not execa: this runs at the start of a task (docs/design/0008).
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { toolEnvironment } from '../command.ts';
import { userRangeSize } from '../runtime/oci/id-mapping.ts';
import type { UserRange } from '../runtime/runtime.ts';
import { runStartCommand } from '../start-command.ts';

export interface NetworkOwner {
  range: UserRange;
  /** The path at which to mount the user namespace. */
  path: string;
}

/**
 * Creates the namespace at `path`. This function creates both `path` and `owner.path`, and neither may be a
 * mount point yet.
 */
export async function makeNetworkNamespace(path: string, owner?: NetworkOwner): Promise<void> {
  await writeFile(path, '');
  if (!owner) {
    await runStartCommand('unshare', [`--net=${path}`, 'true']);
    return;
  }
  await writeFile(owner.path, '');
  const holder = spawn('unshare', ['--user', '--net', 'cat'], {
    env: toolEnvironment,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  try {
    // When `cat` echoes this byte, it is running inside the new namespaces.
    holder.stdin.write('.');
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit').then(refused)]);
    const own = `/proc/${holder.pid}`;
    for (const map of ['uid_map', 'gid_map'])
      await writeFile(`${own}/${map}`, `0 ${owner.range.base} ${userRangeSize}`);
    await runStartCommand('mount', ['--bind', `${own}/ns/user`, owner.path]);
    await runStartCommand('mount', ['--bind', `${own}/ns/net`, path]);
  } finally {
    holder.stdin.end();
  }
}

function refused(): never {
  throw new Error('unshare failed to create a user and network namespace');
}
