/**
 * Creates the agent's background loops for credentials. The loops react to revoked certificates, to rotations
 * of the CA and of keys, and to renewed certificate files.
 */
import { join } from 'node:path';
import { Revocations } from '../../api/kinds/access/revocations.ts';
import { followFiles, rereadMs } from '../../api/meta/certificates/certificate.ts';
import { renewCertificate } from '../../client/access/certificate-renewal.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Loop } from '../../lib/loop.ts';
import { readPolledFile } from '../../lib/polled-file.ts';
import { ownCertificates } from '../node/node-certificates.ts';
import type { AgentContext } from '../node/node-setup.ts';
import type { AgentServer } from '../server.ts';
import type { ApiAccess } from '../volumes/api-access.ts';
import { CredentialsWatch } from './credentials-watch.ts';
import { followCaRotation, followTokenKeyRotation } from './follow-rotations.ts';

interface Components {
  server: AgentServer;
  apiAccess: ApiAccess | undefined;
  clock: Clock;
}

/**
 * Creates the background loops that keep the node's credentials up to date. The caller starts and stops the
 * loops. Throws ApiError BadRequest if `--rotate-certificates` is set but the node's certificates are not in
 * files that the agent can replace.
 */
export async function credentialLoops(
  { flags, config, client, serving, logger }: AgentContext,
  { server, apiAccess, clock }: Components,
): Promise<(Loop | CredentialsWatch)[]> {
  const credentials = await CredentialsWatch.open({ client, directory: flags.rootDirectory, clock, logger });
  credentials.follow((data) => server.revoke(new Revocations(data)));
  const follower = { node: flags.name, client, credentials, clock, logger };
  const loops = [credentials, serving.follow(server, { clock, logger })];
  if (apiAccess) loops.push(followTokenKeyRotation(follower, apiAccess));
  const { caFile, ca: known = '' } = config;
  if (apiAccess && caFile !== undefined)
    loops.push(
      followFiles({
        name: 'ca',
        known,
        intervalMs: rereadMs,
        clock,
        logger,
        read: () => readPolledFile(caFile),
        onChange: (bundle) => apiAccess.trust(bundle),
      }),
    );
  // Renew the node's certificates if `--rotate-certificates` is set. Gantry's installer leaves that flag off
  // on control plane machines, because the supervisor process there replaces the certificate files itself.
  if (flags.rotateCertificates) {
    const certificates = ownCertificates(flags, config);
    loops.push(
      ...certificates.map((certificate) => renewCertificate({ ...certificate, client, clock, logger })),
      followCaRotation(follower, { caFile: join(flags.pkiDirectory, 'ca.crt'), certificates }),
    );
  }
  return loops;
}
