/** Finds the CNI plugins, which each distribution installs in another directory. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ownEngines } from '../../lib/engines.ts';

/** The version of the CNI specification in which the agent calls the plugins. */
export const cniVersion = '1.0.0';

/** The plugins that the agent runs. */
export const cniPlugins = ['bridge', 'host-local', 'portmap', 'bandwidth'];

/**
 * Returns the directories of the engines, of Debian and Ubuntu, of Fedora and its relatives, and of the plugins' own
 * release archive. cluster/system-packages.sh has the same list.
 */
export function cniDirectoriesWith(engines: string | undefined): string[] {
  return [...(engines ? [join(engines, 'cni')] : []), '/usr/lib/cni', '/usr/libexec/cni', '/opt/cni/bin'];
}

export const cniDirectories = cniDirectoriesWith(ownEngines);

/** Returns the path of a plugin in the first directory that has it, or undefined if it is not installed. */
export function findCniPlugin(name: string, directories = cniDirectories): string | undefined {
  return directories.map((directory) => join(directory, name)).find((path) => existsSync(path));
}
