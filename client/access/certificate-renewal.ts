/**
 * Renews a client or serving certificate before it expires, and replaces the certificate files. The processes
 * that use those files reload them. The renewal request is authenticated with the current certificate, so an
 * expired certificate cannot be renewed.
 */
import { readFile } from 'node:fs/promises';
import { readCertificate, renewalMs, validityOf } from '../../api/meta/certificates/certificate.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { Client } from '../client.ts';
import { type CertificateSpec, requestCertificate } from './certificate-request.ts';
import { type IdentityFiles, replaceIdentity } from './identity-files.ts';

export interface Renewal {
  files: IdentityFiles;
  wanted: CertificateSpec;
  /** A client that is authenticated as the holder of the certificate. */
  client: Pick<Client, 'create' | 'get'>;
  clock: Clock;
  logger: Logger;
}

/**
 * The longest time between checks of the certificate files. Regular checks are needed because another process
 * may also replace the files.
 */
const longestPauseMs = 60_000;
const shortestPauseMs = 5_000;
const hourMs = 3_600_000;

/** Returns the renewal loop. The caller must start and stop it. */
export function renewCertificate({ files, wanted, client, clock, logger }: Renewal): Loop {
  const subject = wanted.commonName;
  return new Loop({
    name: 'certificate-renewal',
    intervalMs: longestPauseMs,
    clock,
    logger,
    step: async (signal) => {
      const validity = validityOf(readCertificate(await readFile(files.certificate)));
      const dueInMs = renewalMs(validity) - clock.now();
      if (dueInMs > 0) return Math.min(dueInMs, longestPauseMs);
      try {
        await replaceIdentity(files, await requestCertificate(client, wanted, { clock, signal }));
        logger.info({ subject, file: files.certificate }, 'renewed the certificate');
        return 0;
      } catch (error) {
        if (signal.aborted) return undefined;
        logger.warn(
          { subject, problem: messageOf(error) },
          "failed to renew this component's certificate; will retry",
        );
        // Retry more often as the certificate's expiry approaches, but keep a minimum pause. Each retry can
        // create a CertificateSigningRequest, and the cluster stores an unapproved request for a day.
        const leftMs = Math.abs(validity.untilMs - clock.now());
        return Math.min(hourMs, Math.max(shortestPauseMs, leftMs / 20));
      }
    },
  });
}
