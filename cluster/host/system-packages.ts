/** Installs the system packages that a node or an etcd member needs. */
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';

/**
 * Installs the named package sets by running `script` (cluster/system-packages.sh). Throws ApiError
 * ServiceUnavailable if packages are still missing afterwards.
 */
export async function installPackages(script: string, sets: readonly string[]): Promise<void> {
  // Do not run the install script if no package sets are requested. Without arguments, the script would
  // install all of them.
  if (sets.length === 0) return;
  // Pass stderr through, so that the user sees the installation progress.
  const { exitCode } = await execa('sh', [script, ...sets], { reject: false, stderr: 'inherit' });
  if (exitCode !== 0)
    throw new ApiError(
      'ServiceUnavailable',
      `required system packages are missing; install the packages listed above and try again${sets.includes('node') ? ", or use 'gantry up --driver unconfined' to run tasks without containers" : ''}`,
    );
}
