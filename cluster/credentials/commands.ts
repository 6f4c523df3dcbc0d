/** The `gantry certificate` commands that change the credentials of a cluster. */
import type { Caller } from '../caller.ts';
import { type DirectoryFlags, homeOfFlags } from '../install/machine-home.ts';
import { existingHome } from '../local/commands.ts';
import type { ClusterChoice } from '../local/select-cluster.ts';
import { renewAdmin as renewAdminIn } from './renew-admin.ts';

export { finishCaRotation, rotateCa } from './rotate-ca.ts';
export { rotateTokenKeys } from './rotate-token-keys.ts';

/**
 * Renews an administrator certificate. By default, this is the certificate of the server that is installed on
 * this machine. If this machine is not a server, it is the certificate of a local cluster (one created by
 * `gantry up`). Setting `--name` or `--context` also selects a local cluster.
 */
export function renewAdmin(flags: DirectoryFlags & ClusterChoice, caller: Caller): Promise<number> {
  const isLocal = flags.name !== undefined || flags.context !== undefined;
  const machine = isLocal ? undefined : homeOfFlags(flags);
  return renewAdminIn({ machine, local: () => existingHome(flags, caller) }, caller.io);
}
