/** Locates kubeconfig files as kubectl does: the paths in $KUBECONFIG, or else ~/.kube/config. */
import { homedir } from 'node:os';
import { join } from 'node:path';

/** Returns the kubeconfig paths, always at least one. Changes are written to the first path. */
export function kubeconfigPaths(
  env: Readonly<Record<string, string | undefined>> = process.env,
): [string, ...string[]] {
  const [first, ...others] = (env['KUBECONFIG'] ?? '').split(':').filter((path) => path !== '');
  return first === undefined ? [join(homedir(), '.kube', 'config')] : [first, ...others];
}
