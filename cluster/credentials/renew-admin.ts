/**
 * Implements `gantry certificate renew-admin`, which signs a new administrator certificate with the CA files
 * of this server or local cluster. It needs no API server and no valid credential, so it also works after the
 * last credential was revoked.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { refreshCredentials } from '../../client/access/kubeconfig-file.ts';
import { undefinedIfCode } from '../../lib/errors.ts';
import { ensureOwnCertificates } from '../install/machine-certificates.ts';
import { kubeconfigIn, type MachineHome, readMachine } from '../install/machine-home.ts';
import { ensureCertificates } from '../local/certificates.ts';
import { type ClusterHome, readRecord } from '../local/cluster-home.ts';
import type { Output } from '../output.ts';

export interface AdminPlaces {
  /**
   * The state directory of the Gantry installation on this machine. Undefined if the user selected a local
   * cluster, which is one created by `gantry up`.
   */
  machine: MachineHome | undefined;
  local: () => Promise<ClusterHome>;
}

/**
 * Issues a new administrator certificate and updates the kubeconfigs. Throws ApiError NotFound on a machine
 * that has no CA.
 */
export async function renewAdmin(places: AdminPlaces, output: Output): Promise<number> {
  const files =
    (places.machine && (await renewOnServer(places.machine))) ?? (await renewLocal(await places.local()));
  if (!files)
    throw new ApiError(
      'NotFound',
      "this machine is not a server and has no local cluster; run this command as root on a machine that was set up with 'gantry server'",
    );
  for (const file of files) output.out(`${file} has a new administrator certificate\n`);
  output.err("The previous certificate stays valid until you revoke it: 'gantry certificate revoke'.\n");
  return 0;
}

async function renewOnServer(home: MachineHome): Promise<string[] | undefined> {
  const machine = await readMachine(home).catch(undefinedIfCode('EACCES'));
  if (!machine?.server) return undefined;
  await forgetAdmin(home.pki);
  await ensureOwnCertificates(home, machine);
  return refreshCopies(kubeconfigIn(home, 'admin'), machine.kubeconfigs);
}

async function renewLocal(home: ClusterHome): Promise<string[] | undefined> {
  const record = await readRecord(home);
  if (!record) return undefined;
  await forgetAdmin(home.pki);
  await ensureCertificates(home, record);
  return refreshCopies(home.kubeconfigFile, record.kubeconfigs);
}

/**
 * Forces a new administrator certificate to be issued the next time that certificates are checked.
 * `admin.request.json` records the parameters with which the current certificate was issued. Gantry reuses a
 * certificate only if those match the parameters that it wants now, so deleting the file prevents reuse.
 */
function forgetAdmin(pki: string): Promise<void> {
  return rm(join(pki, 'admin.request.json'), { force: true });
}

/**
 * Copies the credentials from the kubeconfig file `source` into the kubeconfig files in `copies`, such as
 * ~/.kube/config, which hold older credentials for the same cluster. `source` itself is only read.
 *
 * Returns the paths of all files that now have the current credentials, including `source`.
 */
export async function refreshCopies(source: string, copies: readonly string[] = []): Promise<string[]> {
  const config = await loadClusterConfig([source]);
  const files = [source];
  for (const file of copies) if (await refreshCredentials(file, config)) files.push(file);
  return files;
}
