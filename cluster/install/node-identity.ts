/**
 * Requests a node's two certificates. The request for the client certificate is authenticated with the join
 * token. The request for the serving certificate is then authenticated with the new client certificate.
 */
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { readCertificate } from '../../api/meta/certificates/certificate.ts';
import { isTrustedBy } from '../../api/meta/certificates/trust.ts';
import {
  type IssuedCertificate,
  nodeCertificates,
  requestCertificate,
} from '../../client/access/certificate-request.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { replaceFile } from '../../client/access/shared-file.ts';
import { withClient } from '../../client/http-client.ts';
import { writeJson } from '../host/json-file.ts';
import { writeComponentKubeconfig } from './machine-certificates.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord } from './machine-home.ts';

/**
 * Requests the node's client certificate, and writes the node's kubeconfig. The cluster may deny the request,
 * for example if another node has the same name. The machine's configuration (machine.json) is therefore
 * saved last, once the certificate has been issued.
 */
export async function fetchIdentity(
  home: MachineHome,
  machine: MachineRecord,
  config: ClusterConfig,
): Promise<void> {
  const { client: wanted } = nodeCertificates(machine.name, machine.address);
  const issued = withClient(config, (client) => requestCertificate(client, wanted));
  await writeIdentity(home.pki, 'node-client', await issued.catch(explainTokenError));
  await replaceFile(join(home.pki, 'ca.crt'), config.ca ?? '', 0o644);
  await writeComponentKubeconfig(home, { cluster: machine.cluster, url: config.server, user: 'node' });
  await writeJson(home.recordFile, machine);
}

export function explainTokenError(error: unknown): never {
  if (!hasReason(error, 'Unauthorized')) throw error;
  throw new ApiError(
    'Unauthorized',
    "the cluster rejected this join token: it has expired, was deleted, or is mistyped; run 'gantry token create' on a server to get a new one",
  );
}

/**
 * Requests a serving certificate for the node's name and address, using the node's own credentials. Does
 * nothing if the existing certificate covers that address and comes from the current CA.
 */
export async function ensureServingCertificate(
  home: MachineHome,
  { name, address }: MachineRecord,
): Promise<void> {
  if (await servesUnder(home, address)) return;
  const config = await loadClusterConfig([kubeconfigIn(home, 'node')]);
  const { serving } = nodeCertificates(name, address);
  await writeIdentity(
    home.pki,
    'node',
    await withClient(config, (client) => requestCertificate(client, serving)),
  );
}

async function servesUnder(home: MachineHome, address: string): Promise<boolean> {
  const file = join(home.pki, 'node.crt');
  if (!existsSync(file)) return false;
  const [chain, ca] = [await readFile(file, 'utf8'), await readFile(join(home.pki, 'ca.crt'), 'utf8')];
  return readCertificate(chain).checkIP(address) !== undefined && isTrustedBy(chain, ca);
}

/**
 * Writes a certificate and its key. The certificate is deleted first and written last, so it never exists
 * without the matching key.
 */
export async function writeIdentity(
  directory: string,
  name: string,
  issued: IssuedCertificate,
): Promise<void> {
  const file = join(directory, name);
  await rm(`${file}.crt`, { force: true });
  await replaceFile(`${file}.key`, issued.keyPem, 0o600);
  await replaceFile(`${file}.crt`, issued.certPem, 0o600);
}
