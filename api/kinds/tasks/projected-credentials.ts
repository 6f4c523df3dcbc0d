/** What a task shows of itself, and whom it trusts, as sources of projected volumes. */
import { closedObject, count, flag, optional, text, withDefault } from '../shapes.ts';

export const credentialFields = {
  serviceAccountToken: optional(
    closedObject(
      {
        path: text('Relative path of the file.'),
        audience: optional(text('Whom it is for; default is the API server.')),
        expirationSeconds: withDefault(
          count('How long it is good; it is replaced long before.', {
            minimum: 600,
            maximum: 365 * 24 * 3600,
          }),
          3600,
        ),
      },
      { description: "A token of the task's service account, good as long as the task is there." },
    ),
  ),
  podCertificate: optional(
    closedObject(
      {
        signerName: text('Who signs: gantry.dev/service.'),
        keyType: withDefault(text('Of the key, which is made on the node: ECDSAP256.'), 'ECDSAP256'),
        maxExpirationSeconds: withDefault(
          count('How long it is good at most; it is replaced long before.', {
            minimum: 3600,
            maximum: 91 * 24 * 3600,
          }),
          24 * 3600,
        ),
        credentialBundlePath: optional(text('File with the key, then the certificate and those above it.')),
        keyPath: optional(text('File with the key alone.')),
        certificateChainPath: optional(text('File with the certificate and those above it.')),
      },
      { description: 'A certificate by which other tasks know this one.' },
    ),
  ),
  clusterTrustBundle: optional(
    closedObject(
      {
        signerName: optional(text('Whose certificates are to be trusted: gantry.dev/service.')),
        path: text('Relative path of the file.'),
        optional: optional(flag('Whether the task runs without it.')),
      },
      { description: 'The certificate of an authority.' },
    ),
  ),
};

interface CertificatePaths {
  credentialBundlePath?: string | undefined;
  keyPath?: string | undefined;
  certificateChainPath?: string | undefined;
}

/** By field; those that are wanted. */
export function certificateFiles(source: CertificatePaths): [field: string, path: string][] {
  const { credentialBundlePath, keyPath, certificateChainPath } = source;
  return Object.entries({ credentialBundlePath, keyPath, certificateChainPath }).flatMap(
    ([field, path]): [string, string][] => (path === undefined ? [] : [[field, path]]),
  );
}
