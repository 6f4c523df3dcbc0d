/** Loads the node's client and serving certificates, and checks their subjects and expiry dates. */
import { join, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import {
  describeExpiry,
  followFiles,
  isExpiringSoon,
  readCertificate,
  rereadMs,
  validityOf,
} from '../../api/meta/certificates/certificate.ts';
import type { NewCondition } from '../../api/meta/conditions.ts';
import type { Renewal } from '../../client/access/certificate-renewal.ts';
import { nodeCertificates } from '../../client/access/certificate-request.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { Clock } from '../../lib/clock.ts';
import { hasCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Loop } from '../../lib/loop.ts';
import { readPolledFile } from '../../lib/polled-file.ts';

/** The PEM-encoded CA, certificate and key of the agent's HTTPS server. */
export interface ServingFiles {
  ca: string;
  cert: string;
  key: string;
}

/** The agent's serving certificate, as last read from its files. */
export class ServingCertificate {
  files: ServingFiles;
  readonly #directory: string;

  private constructor(directory: string, files: ServingFiles) {
    this.#directory = directory;
    this.files = files;
  }

  /**
   * Reads the certificate files. Throws ApiError BadRequest with the name of a missing or unreadable file.
   */
  static async open(directory: string): Promise<ServingCertificate> {
    return new ServingCertificate(directory, await readServingFiles(directory));
  }

  /** Returns a loop that reloads the server's certificate when a renewal replaces the files. */
  follow(
    server: { renew(files: ServingFiles): void },
    { clock, logger }: { clock: Clock; logger: Logger },
  ): Loop {
    const onChange = (renewed: ServingFiles): void => {
      server.renew(renewed);
      this.files = renewed;
    };
    const read = (): Promise<ServingFiles> => readServingFiles(this.#directory);
    return followFiles({
      name: 'certificate',
      read,
      known: this.files,
      onChange,
      intervalMs: rereadMs,
      clock,
      logger,
    });
  }
}

async function readServingFiles(directory: string): Promise<ServingFiles> {
  // Read the files one after another. If several are missing, the error then names the same file every time.
  const ca = await read(join(directory, 'ca.crt'));
  const cert = await read(join(directory, 'node.crt'));
  return { ca, cert, key: await read(join(directory, 'node.key')) };
}

async function read(path: string): Promise<string> {
  try {
    return await readPolledFile(path);
  } catch (error) {
    const isMissing = hasCode(error, 'ENOENT');
    throw new ApiError('BadRequest', `${path} ${isMissing ? 'does not exist' : 'cannot be read'}`, {}, error);
  }
}

/**
 * Throws ApiError BadRequest if the agent's client certificate was issued for a different node. With such a
 * certificate, every API request would fail with Forbidden.
 */
export function checkCertificateMatchesNode(
  { clientCertificate }: Pick<ClusterConfig, 'clientCertificate'>,
  node: string,
): void {
  if (clientCertificate === undefined) return;
  const [, user = ''] = /^CN=(.*)$/m.exec(readCertificate(clientCertificate).subject) ?? [];
  if (user === `system:node:${node}`) return;
  throw new ApiError(
    'BadRequest',
    `--name ${node} does not match the certificate in the kubeconfig, which is for ${user}`,
  );
}

/**
 * Returns the node's `Certificate` condition. The condition describes any problem with the agent's serving
 * certificate. If there is no problem, it says when the certificate expires.
 */
export function certificateCondition(
  { cert }: ServingFiles,
  { address, nowMs }: { address: string; nowMs: number },
): NewCondition {
  const type = 'Certificate';
  const certificate = readCertificate(cert);
  const validity = validityOf(certificate);
  const message = `node.crt ${describeExpiry(validity, nowMs)}`;
  if (certificate.checkIP(address) === undefined)
    return {
      type,
      status: 'False',
      reason: 'OtherAddress',
      message: `node.crt is not valid for the address ${address}, so logs and exec do not work on this node`,
    };
  return isExpiringSoon(validity, nowMs)
    ? { type, status: 'False', reason: 'Ending', message: `${message}: renew it` }
    : { type, status: 'True', reason: 'Valid', message };
}

/**
 * Returns what the agent needs to renew the node's client certificate and serving certificate: the file paths
 * of each, and the identity to request for it. Throws ApiError BadRequest unless the two certificates are
 * stored in separate files.
 */
export function ownCertificates(
  flags: { name: string; address: string; pkiDirectory: string },
  config: ClusterConfig,
): Pick<Renewal, 'files' | 'wanted'>[] {
  const { name, address, pkiDirectory } = flags;
  const own = config.certificateFiles;
  const serving = { certificate: join(pkiDirectory, 'node.crt'), key: join(pkiDirectory, 'node.key') };
  if (!own || own.certificate === resolve(serving.certificate))
    throw new ApiError(
      'BadRequest',
      "--rotate-certificates: the kubeconfig must reference a client certificate and key by file path; use a separate file from node.crt in --pki-dir, which is the node's serving certificate",
    );
  const wanted = nodeCertificates(name, address);
  return [
    { files: own, wanted: wanted.client },
    { files: serving, wanted: wanted.serving },
  ];
}
