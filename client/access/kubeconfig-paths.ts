/** Locates kubeconfig files as kubectl does: the paths in $KUBECONFIG, or else ~/.kube/config. */

import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { Environment } from '../../lib/outbound/environment.ts';
import { isWindows } from '../../lib/platform.ts';

/** Returns the kubeconfig paths, always at least one. Changes are written to the first path. */
export function kubeconfigPaths(env: Environment = process.env): [string, ...string[]] {
  const [first, ...others] = (env['KUBECONFIG'] ?? '').split(delimiter).filter((path) => path !== '');
  return first === undefined ? [defaultPath(env)] : [first, ...others];
}

/** On Windows, kubectl prefers a file in %HOME% or on the home drive to the one in the user's profile. */
function defaultPath({ HOME, HOMEDRIVE, HOMEPATH }: Environment): string {
  const pathIn = (home: string): string => join(home, '.kube', 'config');
  const homes = isWindows ? [HOME, HOMEDRIVE && HOMEPATH && HOMEDRIVE + HOMEPATH] : [];
  return homes.flatMap((home) => (home ? pathIn(home) : [])).find(existsSync) ?? pathIn(homedir());
}
