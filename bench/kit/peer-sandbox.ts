/** Confines the daemons of another cluster manager, which would otherwise change the whole machine. Needs root. */
import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { execa, execaSync } from 'execa';
import { isIsolated } from '../../test/kit/isolated-network.ts';
import { childrenOf } from './process-usage.ts';
import { UsageError } from './usage-error.ts';

export interface Sandbox {
  /** Holds the peer's files, and is removed with the sandbox. */
  directory: string;
  /** Returns the host's PID of the oldest process of a program that the script has started. */
  pidOf(program: string): number;
}

export interface SandboxOptions {
  /** Returns the contents of the files to create in the directory, by name. */
  files(directory: string): Record<string, string>;
  /** Shell commands that start the daemons in the background. They run in the directory. */
  script: string;
}

const forEachHierarchy = `echo "$(grep -E '^[^ ]+ /sys/fs/cgroup[^ ]* cgroup2? ' /proc/mounts)" | while read -r _ path type options _`;

const enter = `exec >log 2>&1
${forEachHierarchy}; do
  mkdir "$path/$0"
  for file in cpuset.cpus cpuset.mems; do [ ! -e "$path/$file" ] || cat "$path/$file" >"$path/$0/$file"; done
  echo $$ >"$path/$0/cgroup.procs"
done
exec unshare --mount --cgroup --ipc --uts --pid --fork --kill-child --mount-proc sh -ec "$1"`;

/** After this, the sandbox's cgroup looks like the root, and only the network namespace's sysctls are writable. */
const confine = `${forEachHierarchy}; do
  umount "$path"
  mount -t "$type" -o "$options" cgroup "$path"
done
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
for path in /run /var/lib /var/log; do mount -t tmpfs -o mode=755 tmpfs $path; done
mount --make-rshared /`;

/** Runs a peer's daemons during `work`. They see no other processes or cgroups, and leave nothing behind. */
export async function inSandbox<T>(
  { files, script }: SandboxOptions,
  work: (sandbox: Sandbox) => Promise<T>,
): Promise<T> {
  if (!isIsolated) throw new UsageError('a peer needs a network namespace; run the benchmark as root');
  const directory = mkdtempSync(join(tmpdir(), 'gantry-peer-'));
  chmodSync(directory, 0o755);
  for (const [name, text] of Object.entries(files(directory))) writeFileSync(join(directory, name), text);
  const cgroup = basename(directory);
  // Process 1 reaps orphans while it waits for the end of its input. The kernel then kills the other processes.
  const init = execa('sh', ['-ec', enter, cgroup, `${confine}\n${script}\ncat >/dev/null`], {
    cwd: directory,
    extendEnv: false,
    env: { PATH: process.env['PATH'] ?? '', HOME: directory },
    reject: false,
  });
  const pidOf = (program: string): number =>
    Number(execaSync`pgrep --oldest --exact --parent ${childrenOf(init.pid!)} ${program}`.stdout);
  const ended = init.then(() => Promise.reject(new Error("the peer's sandbox has ended")));
  try {
    return await Promise.race([work({ directory, pidOf }), ended]);
  } catch (error) {
    console.error(readFileSync(join(directory, 'log'), 'utf8').slice(-6000));
    throw error;
  } finally {
    init.stdin.end();
    await init;
    const removeCgroups = `${forEachHierarchy}; do find "$path/$0" -depth -type d -delete; done`;
    await execa('sh', ['-c', removeCgroups, cgroup], { stderr: 'inherit', reject: false });
    await execa`rm -rf --one-file-system ${directory}`;
  }
}
