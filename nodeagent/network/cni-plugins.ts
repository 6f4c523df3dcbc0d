/** Finds the CNI plugins, which each distribution installs in another directory. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** The version of the CNI specification in which the agent calls the plugins. */
export const cniVersion = '1.0.0';

/** The plugins that the agent runs. */
export const cniPlugins = ['bridge', 'host-local', 'portmap', 'bandwidth'];

/**
 * The directories of Debian and Ubuntu, of Fedora and its relatives, and of the plugins' own release archive.
 * cluster/system-packages.sh has the same list.
 */
export const cniDirectories = ['/usr/lib/cni', '/usr/libexec/cni', '/opt/cni/bin'];

/** Returns the path of a plugin in the first directory that has it, or undefined if it is not installed. */
export function findCniPlugin(name: string, directories = cniDirectories): string | undefined {
  return directories.map((directory) => join(directory, name)).find((path) => existsSync(path));
}
