/**
 * Entry points for the CLI commands that rotate the cluster CA, rotate the service account signing keys, and
 * renew the administrator's certificate.
 */
import type { Caller } from '../caller.ts';
import { type DirectoryFlags, homeOfFlags } from '../install/machine-home.ts';
import { existingHome } from '../local/commands.ts';
import type { ClusterChoice } from '../local/select-cluster.ts';
import { renewAdmin as renewAdminIn } from './renew-admin.ts';

export { finishCaRotation, rotateCa } from './rotate-ca.ts';
export { rotateTokenKeys } from './rotate-token-keys.ts';

/**
 * Renews an administrator certificate. If this machine is a control plane server, renews the certificate for
 * that server. Otherwise, or if `--name` or `--context` is set, renews the certificate for a local cluster
 * (one created by `gantry up`).
 */
export function renewAdmin(flags: DirectoryFlags & ClusterChoice, caller: Caller): Promise<number> {
  const isLocal = flags.name !== undefined || flags.context !== undefined;
  const machine = isLocal ? undefined : homeOfFlags(flags);
  return renewAdminIn({ machine, local: () => existingHome(flags, caller) }, caller.io);
}
