/** Installs the system packages that a node or an etcd member needs. */
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';

/** `script`: cluster/system-packages.sh. Throws ApiError ServiceUnavailable when something is missing in the end. */
export async function installPackages(script: string, sets: readonly string[]): Promise<void> {
  // Without a set, the script installs all that it knows.
  if (sets.length === 0) return;
  // What it says is worth reading while it works.
  const { exitCode } = await execa('sh', [script, ...sets], { reject: false, stderr: 'inherit' });
  if (exitCode !== 0)
    throw new ApiError(
      'ServiceUnavailable',
      `system packages are missing, see above${sets.includes('node') ? "; 'gantry up --driver unconfined' does without containers" : ''}`,
    );
}
