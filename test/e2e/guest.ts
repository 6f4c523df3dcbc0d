/**
 * Init script of a user-mode Linux guest that runs on the host's file system. The guest has cgroup v2
 * regardless of the host, and no external network device.
 */

import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa, execaSync, type ResultPromise } from 'execa';

const preamble = `#!/bin/sh
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t cgroup2 cgroup /sys/fs/cgroup
mount -t tmpfs tmpfs /run
mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm
mount -t devpts devpts /dev/pts
# gVisor hangs in user-mode Linux, so each agent would wait for its trial sandbox to time out.
[ ! -e /usr/bin/runsc ] || mount --bind /dev/null /usr/bin/runsc
for controller in cpu memory pids io; do echo +$controller > /sys/fs/cgroup/cgroup.subtree_control; done`;

export const guestLauncher = join(import.meta.dirname, 'launch-guest.sh');

/** Runs the shell script as the guest's first process. The guest powers off when the script ends. */
export function bootGuest(
  scratch: string,
  script: string,
  { memory, timeout, kernel = 'linux.uml' }: { memory: string; timeout: number; kernel?: string },
): ResultPromise {
  const init = join(scratch, 'init.sh');
  writeFileSync(init, `${preamble}\n${script}\nhalt -f\n`, { mode: 0o755 });
  const flags = [`mem=${memory}`, 'rootfstype=hostfs', 'rw', `init=${init}`, `uml_dir=${scratch}`];
  // The guest has no source of entropy, and systemd would wait minutes for some.
  flags.push(`systemd.random_seed=${randomBytes(48).toString('base64')}`);
  const consoles = ['con=null', 'con0=null,fd:1', 'quiet'];
  const options = {
    stdin: 'ignore',
    reject: false,
    detached: true,
    timeout,
    env: { TMPDIR: '/dev/shm', ...preloadFor(scratch) },
  } as const;
  return execa('sh', [guestLauncher, kernel, ...flags, ...consoles], options);
}

/** On a processor with AMX, the guest's first process crashes without guest-registers.c. */
function preloadFor(scratch: string): { LD_PRELOAD?: string } {
  if (!/\bamx_tile\b/.test(readFileSync('/proc/cpuinfo', 'utf8'))) return {};
  const [source, library] = [
    join(import.meta.dirname, 'guest-registers.c'),
    join(scratch, 'guest-registers.so'),
  ];
  execaSync('cc', ['-shared', '-fPIC', '-O2', '-Wl,-z,now', '-o', library, source]);
  return { LD_PRELOAD: library };
}
