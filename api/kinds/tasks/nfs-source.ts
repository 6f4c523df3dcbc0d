/** The `nfs` source of a task's volume or of a PersistentVolume. Pure functions. */
import { familyOf } from '../../../lib/ip-address.ts';
import type { Cause } from '../../meta/api-error.ts';

export interface NfsSource {
  server: string;
  path: string;
  readOnly?: boolean;
}

/** Returns the server without the brackets that may surround an IPv6 address. */
export function nfsHostOf(server: string): string {
  return server.replace(/^\[(.*)\]$/, '$1');
}

/** The values become an argument of mount.nfs, in which none may read as an option or as another server. */
export function nfsCauses({ server, path, readOnly }: Record<string, unknown>, field: string): Cause[] {
  const causes: Cause[] = [];
  const host = typeof server === 'string' ? nfsHostOf(server) : '';
  if (!/^[a-z0-9][a-z0-9._-]{0,252}$/i.test(host) && familyOf(host) === undefined)
    causes.push({
      field: `${field}.server`,
      message: 'must be a host name or an IP address, without a port',
    });
  if (typeof path !== 'string' || !/^\/\P{Cc}*$/u.test(path))
    causes.push({ field: `${field}.path`, message: 'must be an absolute path' });
  if (readOnly !== undefined && typeof readOnly !== 'boolean')
    causes.push({ field: `${field}.readOnly`, message: 'must be true or false' });
  return causes;
}

/** With these options, the mount command can succeed although nothing is mounted. */
const refusedOptions = ['bg', 'bind', 'rbind', 'move', 'remount'];

export function nfsOptionCauses(options: readonly string[], field: string): Cause[] {
  return options.flatMap((entry, index) =>
    entry
      .split(',')
      .filter((option) => refusedOptions.includes(option.trim()))
      .map((option) => ({ field: `${field}[${index}]`, message: `the option ${option} is not supported` })),
  );
}
