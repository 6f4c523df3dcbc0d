/** The `gantry certificate` commands that change the credentials of a cluster. */
import type { Caller } from '../caller.ts';
import { type DirectoryFlags, homeOfFlags } from '../install/machine-home.ts';
import { existingHome } from '../local/commands.ts';
import type { ClusterChoice } from '../local/select-cluster.ts';
import { renewAdmin as renewAdminIn } from './renew-admin.ts';

export { finishCaRotation, rotateCa } from './rotate-ca.ts';
export { rotateTokenKeys } from './rotate-token-keys.ts';

/**
 * Renews the administrator certificate of the server on this machine. If this machine is not a server, or
 * `--name` or `--context` is set, renews the administrator certificate of a local (`gantry up`) cluster
 * instead.
 */
export function renewAdmin(flags: DirectoryFlags & ClusterChoice, caller: Caller): Promise<number> {
  const isLocal = flags.name !== undefined || flags.context !== undefined;
  const machine = isLocal ? undefined : homeOfFlags(flags);
  return renewAdminIn({ machine, local: () => existingHome(flags, caller) }, caller.io);
}
