/** The certificates of a node, asked for by itself: the first as who has a join token, the other as the node. */
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { readCertificate } from '../../api/meta/certificates/certificate.ts';
import { isTrustedBy } from '../../api/meta/certificates/trust.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import {
  type IssuedCertificate,
  nodeCertificates,
  requestCertificate,
} from '../../client/access/requested-certificate.ts';
import { replaceFile } from '../../client/access/shared-file.ts';
import { connect } from '../../client/http-client.ts';
import { writeJson } from '../host/json-file.ts';
import { writeWayIn } from './machine-certificates.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord } from './machine-home.ts';

/** Who this machine is, is written down only when the cluster has agreed: its name may be taken. */
export async function fetchIdentity(
  home: MachineHome,
  machine: MachineRecord,
  config: ClusterConfig,
): Promise<void> {
  const client = connect(config);
  try {
    const { client: wanted } = nodeCertificates(machine.name, machine.address);
    await writeIdentity(home.pki, 'node-client', await requestCertificate(client, wanted).catch(refuseToken));
  } finally {
    client.close();
  }
  await replaceFile(join(home.pki, 'ca.crt'), config.ca ?? '', 0o644);
  const { cluster } = machine;
  await writeWayIn(home, { cluster, url: config.server, user: 'node', certificate: 'node-client' });
  await writeJson(home.recordFile, machine);
}

export function refuseToken(error: unknown): never {
  if (!hasReason(error, 'Unauthorized')) throw error;
  throw new ApiError(
    'Unauthorized',
    "the cluster does not take this join token: it has ended, was deleted, or is mistyped; 'gantry token create' makes another",
  );
}

/** Asked for as the node itself: for its own name and address. */
export async function ensureServingCertificate(
  home: MachineHome,
  { name, address }: MachineRecord,
): Promise<void> {
  if (await servesUnder(home, address)) return;
  const client = connect(await loadClusterConfig([kubeconfigIn(home, 'node')]));
  try {
    const { serving } = nodeCertificates(name, address);
    await writeIdentity(home.pki, 'node', await requestCertificate(client, serving));
  } finally {
    client.close();
  }
}

async function servesUnder(home: MachineHome, address: string): Promise<boolean> {
  const file = join(home.pki, 'node.crt');
  if (!existsSync(file)) return false;
  const [chain, ca] = [await readFile(file, 'utf8'), await readFile(join(home.pki, 'ca.crt'), 'utf8')];
  return readCertificate(chain).checkIP(address) !== undefined && isTrustedBy(chain, ca);
}

/** Where there is a certificate, there is its key. */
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
