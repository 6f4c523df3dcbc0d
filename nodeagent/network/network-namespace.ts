/**
 * Makes a network namespace, as a mounted file. One that belongs to a task's own users is made together with
 * their user namespace: who enters that (as `runc exec` does) may enter the network as well.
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
  /** Where the user namespace is mounted. */
  path: string;
}

/** Both paths are made here and must not be mounts yet. */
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
    // Its echo comes from within the new namespaces.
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
  throw new Error('unshare makes no user and network namespace');
}
