/** Who this node is, to the API server and as a server: its certificates, whether they are its own, and until when. */
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import {
  describeEnd,
  followFiles,
  isEnding,
  readCertificate,
  rereadMs,
  validityOf,
} from '../../api/meta/certificates/certificate.ts';
import type { NewCondition } from '../../api/meta/conditions.ts';
import type { Renewal } from '../../client/access/certificate-renewal.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { nodeCertificates } from '../../client/access/requested-certificate.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Loop } from '../../lib/loop.ts';

/** PEM: of the agent as a server. */
export interface ServingFiles {
  ca: string;
  cert: string;
  key: string;
}

/** As whom the agent serves: what was in the files when they were read last. */
export class ServingCertificate {
  files: ServingFiles;
  readonly #directory: string;

  private constructor(directory: string, files: ServingFiles) {
    this.#directory = directory;
    this.files = files;
  }

  /** Throws ApiError BadRequest naming the file that is not there. */
  static async open(directory: string): Promise<ServingCertificate> {
    return new ServingCertificate(directory, await readServingFiles(directory));
  }

  /** Whoever renews the certificate replaces the files. */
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
  // One after another, so that of several that are missing always the same one is named.
  const ca = await read(join(directory, 'ca.crt'));
  const cert = await read(join(directory, 'node.crt'));
  return { ca, cert, key: await read(join(directory, 'node.key')) };
}

async function read(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
    throw new ApiError('BadRequest', `${path} ${isMissing ? 'is not there' : 'cannot be read'}`, {}, error);
  }
}

/** Throws ApiError BadRequest when the certificate that the API server is shown is another node's: all would be Forbidden. */
export function refuseOthersCertificate(
  { clientCertificate }: Pick<ClusterConfig, 'clientCertificate'>,
  node: string,
): void {
  if (clientCertificate === undefined) return;
  const [, user = ''] = /^CN=(.*)$/m.exec(readCertificate(clientCertificate).subject) ?? [];
  if (user === `system:node:${node}`) return;
  throw new ApiError('BadRequest', `--name ${node}: the certificate in the kubeconfig is for ${user}`);
}

/** For people: what is wrong with them, or until when they are good. */
export function certificateCondition(
  { cert }: ServingFiles,
  { address, nowMs }: { address: string; nowMs: number },
): NewCondition {
  const type = 'Certificate';
  const certificate = readCertificate(cert);
  const validity = validityOf(certificate);
  const message = `node.crt ${describeEnd(validity, nowMs)}`;
  if (certificate.checkIP(address) === undefined)
    return {
      type,
      status: 'False',
      reason: 'OtherAddress',
      message: `node.crt is not for ${address}: there are no logs and no exec`,
    };
  return isEnding(validity, nowMs)
    ? { type, status: 'False', reason: 'Ending', message: `${message}: renew it` }
    : { type, status: 'True', reason: 'Valid', message };
}

/** Both certificates of the node, for renewing them. Throws ApiError BadRequest when they are not in files of their own. */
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
      '--rotate-certificates: the kubeconfig must name files with a client certificate, other than node.crt in --pki-dir',
    );
  const wanted = nodeCertificates(name, address);
  return [
    { files: own, wanted: wanted.client },
    { files: serving, wanted: wanted.serving },
  ];
}
