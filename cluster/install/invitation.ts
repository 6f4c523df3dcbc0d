/** Whether the cluster knows this machine, and if not, the way in that a join token opens. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { clusterInfo, publicNamespace } from '../../api/kinds/access/cluster-info.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { ConfigMap, Namespace } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { readCertificate, validityOf } from '../../api/meta/certificates/certificate.ts';
import { type JoinToken, vouchedFor } from '../../api/meta/certificates/join-token.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { authorityAt, firstContact, serverUrlOf } from '../../client/access/first-contact.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect } from '../../client/http-client.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { usualClusterName } from './cluster-name.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord } from './machine-home.ts';
import { removedError } from './saved-members.ts';

export interface Invitation {
  config: ClusterConfig;
  /** The cluster's name. */
  cluster: string;
}

export interface Asked {
  known: MachineRecord | undefined;
  server: string | undefined;
  token: JoinToken | undefined;
  clock: Clock;
}

/** Undefined when the machine needs none: the cluster knows it. Throws ApiError, which says what is missing. */
export async function invitationOf(
  home: MachineHome,
  { known, server, token, clock }: Asked,
): Promise<Invitation | undefined> {
  if (known?.server && !known.server.member?.isRemoved)
    throw new ApiError(
      'Conflict',
      `this machine is a server of cluster ${known.cluster}: 'gantry server' starts it`,
    );
  if (known && token && !(await isForOwnCluster(home, token, server)))
    throw new ApiError(
      'Conflict',
      `this machine is node ${known.name} of cluster ${known.cluster}, and the token is for another one: 'gantry leave' first`,
    );
  if (known?.server && (server === undefined || token === undefined)) throw removedError(known);
  if (known && !known.server && (await isKnownToCluster(home, server, clock))) return undefined;
  if (server === undefined || token === undefined)
    throw new ApiError(
      'BadRequest',
      known
        ? `the cluster does not take the certificate of node ${known.name} any more: join again with a new token`
        : "say which cluster: gantry join ADDRESS --token TOKEN, as 'gantry token create' prints it on a server",
    );
  const config = await firstContact(server, token).catch((error: unknown) => refuseSilence(error, clock));
  return { config, cluster: await clusterNameAt(config) };
}

/** A node that missed a rotation of the CA knows only the previous one, which has cross-signed the CA that the token pins. */
async function isForOwnCluster(home: MachineHome, token: JoinToken, server?: string): Promise<boolean> {
  const ca = await readFile(join(home.pki, 'ca.crt'), 'utf8');
  if (vouchedFor(token, ca)) return true;
  if (server === undefined) return false;
  const current = await authorityAt({ server: serverUrlOf(server), ca, namespace: '' }).catch(() => '');
  return vouchedFor(token, current) !== undefined;
}

/** Says what to look at: the clocks, or the server. */
function refuseSilence(error: unknown, clock: Clock): never {
  if (!hasReason(error, 'ServiceUnavailable')) throw error;
  const { code } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException;
  const advice = ['CERT_NOT_YET_VALID', 'CERT_HAS_EXPIRED'].includes(code ?? '')
    ? `is a clock wrong? This machine's says ${timestamp(clock.now())}`
    : "does 'gantry server' run there, and may others reach its port?";
  throw new ApiError('Timeout', `${messageOf(error)}: ${advice}`, {}, error);
}

/** Strangers may read it, and whoever comes with a token is none. */
async function clusterNameAt({ token: _token, ...config }: ClusterConfig): Promise<string> {
  const client = connect(config);
  try {
    const { data } = await client.get(ConfigMap, { namespace: publicNamespace, name: clusterInfo });
    return data?.['cluster'] ?? usualClusterName;
  } finally {
    client.close();
  }
}

/** Whether the certificate that it has is still good. Throws what the client throws when nobody can tell. */
async function isKnownToCluster(
  home: MachineHome,
  server: string | undefined,
  clock: Clock,
): Promise<boolean> {
  const file = join(home.pki, 'node-client.crt');
  if (!existsSync(file)) return false;
  const { untilMs } = validityOf(readCertificate(await readFile(file)));
  if (untilMs <= clock.now()) return false;
  const config = await loadClusterConfig([kubeconfigIn(home, 'node')]);
  // The address that the user gives is the one to verify: it goes into the kubeconfig.
  const { servers: _known, serversFile: _file, ...identity } = config;
  const client = connect(server === undefined ? config : { ...identity, server: serverUrlOf(server) });
  try {
    await client.get(Namespace, { name: systemNamespace });
    return true;
  } catch (error) {
    if (hasReason(error, 'Unauthorized', 'Forbidden')) return false;
    throw error;
  } finally {
    client.close();
  }
}
