/** Replaces the mounts of a config.json that the kernel refuses to a rootless agent with equivalents that it allows. */
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { mountOptionsOf } from '../../mounts.ts';
import type { ContainerSpec } from '../runtime.ts';
import type { Mount } from './device-edits.ts';

/** A user namespace may not clear these options on a mount that it inherited. runc 1.1 tries to unless they are repeated. */
const lockedOptions = ['nosuid', 'nodev', 'noexec', 'ro'];
/** The entries of /dev that every container has its own version of. */
const ownDevices = 'console full mqueue null ptmx pts random shm tty urandom zero'.split(' ');

const ofHost = (path: string): Mount => ({
  destination: path,
  type: 'bind',
  source: path,
  options: ['rbind'],
});

export function rootlessMounts(
  mounts: readonly Mount[],
  { hostPID, hostIPC, security }: ContainerSpec,
): Mount[] {
  const table = readFileSync('/proc/self/mountinfo', 'utf8');
  return mounts.flatMap((mount) => {
    const { type, source, destination, options } = mount;
    // Only the owner of a PID or IPC namespace may mount its file system.
    if ((type === 'proc' && hostPID) || (type === 'mqueue' && hostIPC))
      return existsSync(destination) ? ofHost(destination) : [];
    if (type === 'tmpfs' && destination === '/dev' && security?.privileged) return [mount, ...hostDevices()];
    const real = type === 'bind' && tryOrUndefined(() => realpathSync(source));
    if (!real) return mount;
    const locked = mountOptionsOf(real, table).filter((option) => lockedOptions.includes(option));
    return { ...mount, options: [...new Set([...options, ...locked])] };
  });
}

function hostDevices(): Mount[] {
  return readdirSync('/dev', { withFileTypes: true })
    .filter((entry) => entry.isCharacterDevice() || entry.isBlockDevice() || entry.isDirectory())
    .filter(({ name }) => !ownDevices.includes(name))
    .map(({ name }) => ofHost(`/dev/${name}`));
}
