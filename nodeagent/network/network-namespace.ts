/**
 * Creates a network namespace and keeps it alive by bind-mounting it to a file. If the task also has a user
 * namespace, the two are created together, so that the user namespace owns the network namespace. A process
 * that has entered the user namespace, as `runc exec` does, may then enter the network namespace too.
 */
// Uses child_process instead of execa, whose extra CPU cost would slow every task start (docs/design/0008).
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { toolEnvironment } from '../command.ts';
import { userRangeSize } from '../runtime/oci/id-mapping.ts';
import type { UserRange } from '../runtime/runtime.ts';
import { runStartCommand } from '../start-command.ts';

export interface NetworkOwner {
  range: UserRange;
  /** The file path at which the task's user namespace is bind-mounted. */
  path: string;
}

/**
 * Creates a network namespace for a task, and keeps it alive by bind-mounting it at `path`.
 *
 * Pass `owner` if the task also needs a user namespace. That user namespace is created as the owner of the
 * network namespace, and is bind-mounted at `owner.path`.
 *
 * The function creates both files itself. Nothing may be mounted on them yet.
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
    // `unshare` runs `cat` only after it has created the namespaces. Send `cat` a byte and wait for the echo,
    // which shows that the namespaces exist.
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
  throw new Error(
    "the unshare command failed to create the task's user and network namespaces; check that the node allows user namespaces",
  );
}
