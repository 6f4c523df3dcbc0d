/**
 * Runs a shell script over a tenant's files in a root directory that holds only those files and the node's
 * programs. A tenant who swaps a directory for a symbolic link during the run cannot lead it to the node's data.
 * The script ends when the agent does.
 */

import { startInGroup } from '../../../lib/process-group.ts';
import { toolOptions } from '../../command.ts';
import { isRootless } from '../../rootless.ts';

/** A user namespace may not separate a directory from the mounts below it, such as /usr/lib/wsl. */
const bindPrograms = isRootless ? '--rbind' : '--bind';

/** Sets up the confined root. `pivot_root` also releases the node's other mounts, so a long copy does not hold them. */
const confine = `
root=$1 source=$2 work=$3 script=$4
mount -t tmpfs -o mode=0700,size=1m tmpfs "$root"
cd "$root"
for name in usr bin sbin lib lib64; do
  if [ -L /$name ]; then ln -s "$(readlink /$name)" $name
  elif [ -d /$name ]; then mkdir $name; mount ${bindPrograms} -o ro,nodev,nosuid /$name $name; fi
done
mkdir source work old proc
mount -t proc proc proc
mount --bind -o ro,nodev,nosuid "$source" source
mount --bind -o nodev,nosuid "$work" work
pivot_root . old
umount -n -l /old /proc
exec sh -euc "$script"`;

export interface Confinement {
  /** An empty directory on which the new root is mounted. Only the script sees that mount. */
  root: string;
  /** The directory that the script sees as /source, read-only. */
  source: string;
  /** The directory that the script sees as /work. */
  work: string;
  signal: AbortSignal;
}

/** Resolves when the script has succeeded. Otherwise throws the end of its error output. */
export async function runConfined(
  script: string,
  { root, source, work, signal }: Confinement,
): Promise<void> {
  const { execa } = await import('execa');
  const isolated = ['unshare', '--mount', '--net', '--pid', '--fork', '--kill-child'];
  const { failed, stderr, shortMessage } = await startInGroup({ signal, graceMs: 0 }, (group) =>
    execa(
      'setpriv',
      ['--pdeathsig', 'KILL', ...isolated, 'sh', '-euc', confine, 'gantry-view', root, source, work, script],
      { ...toolOptions, ...group, stdin: 'ignore' },
    ),
  ).child;
  signal.throwIfAborted();
  if (failed) throw new Error((stderr || shortMessage || '').trim().slice(-400));
}
