/** Installs the system packages that a node or an etcd member needs. */
import { join } from 'node:path';
import { execa } from 'execa';
import { isVirtualMachine } from '../../api/kinds/tasks/virtual-machine.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { packageRoot } from './package-root.ts';

/** The install script of this Gantry installation. */
export const packagesScript = join(packageRoot, 'cluster/system-packages.sh');

/** Returns the package sets that the values of `--agent-flag` call for. */
export function packagesOfAgentFlags(flags: readonly string[] = []): string[] {
  const handlers = flags.flatMap((flag) => /^runtime-handlers=(.*)/.exec(flag)?.[1]?.split(',') ?? []);
  const entries = handlers.map((entry) => entry.trim());
  if (entries.some(isVirtualMachine)) return ['vm', 'vm-kernel'];
  // A handler with a path has the user's own kernel.
  return entries.some((entry) => isVirtualMachine(entry.split('=')[0])) ? ['vm'] : [];
}

/**
 * Installs the named package sets by running `script` (cluster/system-packages.sh). Returns whether it had to
 * install anything. Throws ApiError ServiceUnavailable if packages are still missing afterwards.
 */
export async function installPackages(script: string, sets: readonly string[]): Promise<boolean> {
  // Do not run the install script if no package sets are requested. Without arguments, the script would
  // install all of them.
  if (sets.length === 0) return false;
  // Pass stderr through, so that the user sees the installation progress.
  const { exitCode, stderr } = await execa('sh', [script, ...sets], {
    reject: false,
    stderr: ['pipe', 'inherit'],
  });
  if (exitCode !== 0)
    throw new ApiError(
      'ServiceUnavailable',
      `required system packages are missing; install the packages listed above and try again${sets.some((set) => set.endsWith('node')) ? ', or pass --driver unconfined to run tasks without containers' : ''}`,
    );
  // The script prints nothing if all packages are installed.
  return stderr !== '';
}
