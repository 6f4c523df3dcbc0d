/**
 * Schemas for the credential sources of a projected volume: service account tokens, pod certificates and CA
 * bundles.
 */
import { count, describedObject, flag, optional, text, withDefault } from '../shapes.ts';
import { maxTokenSeconds } from './token-lifetime.ts';

export const credentialFields = {
  serviceAccountToken: optional(
    describedObject(
      "Projects a token for the task's service account. The token becomes invalid when the task is deleted.",
      {
        path: text('The path of the token file, relative to the mount point.'),
        audience: optional(text('The intended audience of the token. Defaults to the API server.')),
        expirationSeconds: withDefault(
          count(
            'The lifetime of the token in seconds. The node agent rotates the token well before it expires.',
            {
              minimum: 600,
              maximum: maxTokenSeconds,
            },
          ),
          3600,
        ),
      },
    ),
  ),
  podCertificate: optional(
    describedObject('Projects a private key and a certificate that identify this task to other tasks.', {
      signerName: text('The signer that issues the certificate. Only gantry.dev/service is supported.'),
      keyType: withDefault(
        text('The type of the private key, which is generated on the node. Only ECDSAP256 is supported.'),
        'ECDSAP256',
      ),
      maxExpirationSeconds: withDefault(
        count(
          'The maximum lifetime of the certificate in seconds. The node agent rotates the certificate well before it expires.',
          {
            minimum: 3600,
            maximum: 91 * 24 * 3600,
          },
        ),
        24 * 3600,
      ),
      credentialBundlePath: optional(
        text('The relative path of a file that contains the private key followed by the certificate chain.'),
      ),
      keyPath: optional(text('The relative path of a file that contains only the private key.')),
      certificateChainPath: optional(
        text('The relative path of a file that contains only the certificate chain.'),
      ),
    }),
  ),
  clusterTrustBundle: optional(
    describedObject('Projects the CA certificates of a signer into a file.', {
      signerName: optional(
        text('The signer whose CA certificates are projected. Only gantry.dev/service is supported.'),
      ),
      path: text('The path of the CA bundle file, relative to the mount point.'),
      optional: optional(flag('If true, the task starts even if the CA bundle is not available.')),
    }),
  ),
};

interface CertificatePaths {
  credentialBundlePath?: string | undefined;
  keyPath?: string | undefined;
  certificateChainPath?: string | undefined;
}

/** Returns the files that a podCertificate source requests, as pairs of field name and path. */
export function certificateFiles(source: CertificatePaths): [field: string, path: string][] {
  const { credentialBundlePath, keyPath, certificateChainPath } = source;
  return Object.entries({ credentialBundlePath, keyPath, certificateChainPath }).flatMap(
    ([field, path]): [string, string][] => (path === undefined ? [] : [[field, path]]),
  );
}
