/**
 * Performs the steps that a control plane server must take during a cluster CA rotation
 * (api/kinds/access/rotations.ts). This code runs in the server's supervisor process. Every step compares the
 * files on disk with what the current rotation phase requires. A step can therefore safely be interrupted and
 * repeated.
 */
import { createPrivateKey } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { credentialsRecord, entryIn } from '../../api/kinds/access/credentials-record.ts';
import {
  type CaRotation,
  caRotation,
  hasReached,
  reportKey,
  type ServerReport,
  stepOf,
} from '../../api/kinds/access/rotations.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { readCertificate } from '../../api/meta/certificates/certificate.ts';
import { isTrustedBy } from '../../api/meta/certificates/trust.ts';
import { issueCertificate, type KeyPair } from '../../api/server/access/pki.ts';
import { createRequest, serverCaSpec } from '../../client/access/certificate-request.ts';
import { readCredentialsRecord, writeCredentialsRecord } from '../../client/access/credentials-record.ts';
import { replaceIdentity } from '../../client/access/identity-files.ts';
import { replaceFile } from '../../client/access/shared-file.ts';
import { addRoot, settleMs, trustOnly } from '../../client/access/trusted-roots.ts';
import type { Client } from '../../client/client.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { Reflector } from '../../client/reflector.ts';
import { crossSign } from '../../controllers/access/certificate-signer/signing.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import { ifMissing } from '../../lib/errors.ts';
import { type Logger, silentLogger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { readPolledFile } from '../../lib/polled-file.ts';
import { clientRequests, readKeyPair } from '../certificates.ts';
import { ensureOwnCertificates } from '../install/machine-certificates.ts';
import {
  kubeconfigIn,
  type MachineHome,
  type MachineRecord,
  readMachine,
  type ServerRecord,
} from '../install/machine-home.ts';
import { writeIdentity } from '../install/node-identity.ts';
import { signingCaPath } from '../plan.ts';
import { refreshCopies } from './renew-admin.ts';

export interface ServerFollower {
  home: MachineHome;
  /**
   * Restarts the Gantry components on this machine whose command-line flags have changed. A CA rotation can
   * move a server's signing CA from `ca.crt` to `authority.crt`, and the controllers receive that path as a
   * flag.
   */
  reload: () => Promise<void>;
  clock: Clock;
  logger: Logger;
}

type Server = MachineRecord & { server: ServerRecord };

const idleMs = 2000;
const busyMs = 500;
/** The interval while a watch reports the start of a rotation. It bounds the delay if that watch stops working. */
const watchingMs = 30_000;

/**
 * Returns a loop that applies the phases of a CA rotation to this server. If this machine is not a server,
 * the loop does nothing. The caller starts and stops the loop.
 */
export function followCaRotation(follower: ServerFollower): { start(): void; stop(): Promise<void> } {
  const { home, clock, logger } = follower;
  let own: { client: HttpClient; files: string; watch: Reflector<ConfigMap> } | undefined;
  const disconnect = (): void => {
    void own?.watch.stop();
    own?.client.close();
    own = undefined;
  };
  const step = async (signal: AbortSignal): Promise<number> => {
    const machine = await readMachine(home);
    if (!machine?.server) return idleMs;
    const authority = await readKeyPair(signingCaPath(home.pki, machine.server));
    const ca = await readPolledFile(join(home.pki, 'ca.crt'));
    const files = `${machine.server.port}${authority.certPem}${ca}`;
    if (own?.files !== files) disconnect();
    if (!own) {
      const client = await supervisorClient(machine.server, authority, ca);
      own = { files, client, watch: watchRecord(client, clock, () => loop.wake()) };
    }
    try {
      if (await followOnce(follower, machine as Server, { client: own.client, signal })) return busyMs;
      return own.watch.state === 'watch' ? watchingMs : idleMs;
    } catch (error) {
      if (hasReason(error, 'Unauthorized')) disconnect();
      // The API server is starting or down. Do not log this, because the API server's own log has the reason.
      if (hasReason(error, 'ServiceUnavailable')) return idleMs;
      throw error;
    }
  };
  const loop: Loop = new Loop({ name: caRotation.key, step, intervalMs: idleMs, clock, logger });
  return { start: () => void loop.start(), stop: () => loop.stop().then(disconnect) };
}

/** Calls `onChange` whenever the credentials record may have changed. Logs nothing, because its reader reports errors. */
function watchRecord(client: Client, clock: Clock, onChange: () => void): Reflector<ConfigMap> {
  const { namespace, name } = credentialsRecord;
  const scope = { namespace, fieldSelector: `metadata.name=${name}` };
  const sink = { replace: onChange, apply: onChange };
  const watch = new Reflector({ client, resource: ConfigMap, scope, sink, clock, logger: silentLogger });
  watch.start();
  return watch;
}

/**
 * Connects to the local API server with a new in-memory certificate, because the one in admin.kubeconfig may
 * be revoked.
 */
async function supervisorClient({ port }: ServerRecord, authority: KeyPair, ca: string): Promise<HttpClient> {
  const { certPem: clientCertificate, keyPem: clientKey } = await issueCertificate(
    authority,
    clientRequests.supervisor,
  );
  const server = `https://127.0.0.1:${port}`;
  return connect({ server, ca, clientCertificate, clientKey, namespace: 'default' });
}

/**
 * Performs this server's part of the current phase of a CA rotation, unless the server has already reported
 * that phase as complete. Returns whether a rotation is in progress.
 */
export async function followOnce(
  follower: ServerFollower,
  machine: Server,
  { client, signal }: { client: Client; signal: AbortSignal },
): Promise<boolean> {
  const { home, clock, logger } = follower;
  const data = await readCredentialsRecord(client, signal);
  const rotation = entryIn<CaRotation>(data, caRotation.key);
  if (!rotation) return false;
  const key = reportKey(caRotation, machine.address);
  const report: ServerReport = { step: stepOf(rotation) };
  if (entryIn<ServerReport>(data, key)?.step === report.step) return true;
  if (rotation.root === undefined) report.request = await prepare(home, machine, rotation);
  else {
    await replaceFiles(follower, machine, { ...rotation, root: rotation.root });
    // Give the components time to reload the new certificate files. Skip the wait in the CA rotation's
    // ReissueNodes phase, which changes files only on nodes and not on servers.
    if (rotation.phase !== 'ReissueNodes') await sleep(clock, settleMs, signal);
  }
  if (signal.aborted) return true;
  await writeCredentialsRecord(client, { [key]: report });
  logger.info({ phase: rotation.phase }, 'this server completed its part of the current CA rotation phase');
  return true;
}

const nextKeyIn = ({ pki }: MachineHome): string => join(pki, 'next-authority.key');

async function prepare(home: MachineHome, { name }: Server, { id }: CaRotation): Promise<string> {
  // Include the rotation ID in the name of the new intermediate CA, to make the name unique. The certificate
  // chain also contains the previous intermediate CA, and TLS libraries look up issuers by name.
  const { keyPem, requestPem } = await createRequest(serverCaSpec(`${name}-${id}`));
  await replaceFile(nextKeyIn(home), keyPem, 0o600);
  return requestPem;
}

async function replaceFiles(
  follower: ServerFollower,
  machine: Server,
  rotation: CaRotation & { root: string },
): Promise<void> {
  const { home } = follower;
  const caFile = join(home.pki, 'ca.crt');
  await addRoot(caFile, rotation.root);
  if (hasReached(rotation, 'ReissueServers')) {
    await switchAuthority(follower, machine, rotation);
    await rm(nextKeyIn(home), { force: true });
    await follower.reload();
  }
  await ensureOwnCertificates(home, machine);
  if (rotation.phase === 'Finish') {
    await trustOnly(caFile, rotation.root);
    await rm(join(home.pki, 'ca.key'), { force: true });
    // Regenerate admin.kubeconfig, because it embeds a copy of ca.crt.
    await ensureOwnCertificates(home, machine);
  }
  await refreshCopies(kubeconfigIn(home, 'admin'), machine.kubeconfigs).catch((error: unknown) =>
    follower.logger.warn(
      { err: error },
      "failed to write the new admin credentials to a kubeconfig file that was copied from admin.kubeconfig; if that file stops working, copy this server's admin.kubeconfig again",
    ),
  );
}

async function switchAuthority(
  { home, clock, logger }: ServerFollower,
  { server, address }: Server,
  { root, authorities = {} }: CaRotation & { root: string },
): Promise<void> {
  const current = await readKeyPair(signingCaPath(home.pki, server));
  if (isTrustedBy(current.certPem, root)) return;
  const issued = authorities[address];
  const keyPem = await readFile(nextKeyIn(home), 'utf8').catch(ifMissing(undefined));
  if (!issued || !keyPem || !readCertificate(issued).checkPrivateKey(createPrivateKey(keyPem)))
    throw new ApiError(
      'Conflict',
      "this server has no intermediate CA signed by the new root CA; run 'gantry certificate rotate-ca --restart' to start the rotation over",
    );
  // Cross-sign the new root CA with the previous CA. Some programs read ca.crt only at startup, and so trust
  // only the previous CA. The cross-signed certificate lets them verify certificates from the new CA.
  const link = await crossSign(
    root,
    { certificate: current.certPem, key: current.keyPem },
    clock.now(),
  ).catch((error: unknown) => {
    if (!hasReason(error, 'BadRequest')) throw error;
    logger.warn(
      { err: error },
      'the previous CA cannot cross-sign the new one, for example because it has pathlen:0; the rotation continues, but afterwards you must restart any task that reads ca.crt only at startup',
    );
    return '';
  });
  const next = { certPem: issued + link, keyPem };
  const base = join(home.pki, 'authority');
  if (existsSync(`${base}.crt`))
    await replaceIdentity({ certificate: `${base}.crt`, key: `${base}.key` }, next);
  else await writeIdentity(home.pki, 'authority', next);
}
