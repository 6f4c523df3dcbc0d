/**
 * Creates a task's network and IPC namespaces, and keeps each alive by bind-mounting it to a file. If the task
 * also has a user namespace, that namespace owns the others. A process that has entered the user namespace, as
 * `runc exec` does, may then enter them too.
 */
// Uses child_process instead of execa, whose extra CPU cost would slow every task start (docs/design/0008).
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { toolEnvironment } from './command.ts';
import { idMapOf } from './runtime/oci/id-mapping.ts';
import type { UserRange } from './runtime/runtime.ts';
import { runStartCommand } from './start-command.ts';

export interface NamespaceOwner {
  /** The file at which the task's user namespace is bind-mounted. */
  path: string;
  /** The ID range of a user namespace to create at `path`. If unset, the user namespace already exists. */
  range?: UserRange;
}

/**
 * Creates a namespace and bind-mounts it at `path`. Without `owner`, the node's user namespace owns it. The
 * function creates the files itself, and mounts `path` last.
 */
export async function makeNamespace(
  type: 'net' | 'ipc',
  path: string,
  owner?: NamespaceOwner,
): Promise<void> {
  await writeFile(path, '');
  if (!owner) {
    await runStartCommand('unshare', [`--${type}=${path}`, 'true']);
    return;
  }
  const [command, ...args] = owner.range
    ? (['unshare', '--user'] as const)
    : (['nsenter', `--user=${owner.path}`, 'unshare'] as const);
  const holder = spawn(command, [...args, `--${type}`, 'cat'], {
    env: toolEnvironment,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const refused = (): never => {
    throw new Error(
      `the ${command} command failed to create the task's ${type} namespace; check that the node allows user namespaces`,
    );
  };
  // The write fails if the command has already exited, which `refused` reports.
  holder.stdin.on('error', () => {});
  try {
    // `unshare` runs `cat` only after it has created the namespaces. Send `cat` a byte and wait for the echo,
    // which shows that the namespaces exist.
    holder.stdin.write('.');
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit').then(refused)]);
    const own = `/proc/${holder.pid}`;
    if (owner.range) {
      for (const map of ['uid_map', 'gid_map']) await writeFile(`${own}/${map}`, idMapOf(owner.range));
      // An interrupted call may have left a namespace mounted here, which cannot be opened for writing.
      if (!existsSync(owner.path)) await writeFile(owner.path, '');
      await runStartCommand('mount', ['--bind', `${own}/ns/user`, owner.path]);
    }
    await runStartCommand('mount', ['--bind', `${own}/ns/${type}`, path]);
  } finally {
    holder.stdin.end();
  }
}
