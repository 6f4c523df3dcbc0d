/**
 * CertificateSigningRequest (certificates.k8s.io/v1): who asked for which certificate, and whether people approve. The signer
 * writes the certificate into its status: controllers/certificate-signer for Kubernetes' own signers, else a program of somebody's.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Condition } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind, shown } from '../stored-only/message-kind.ts';

export interface SigningRequest extends KubeObject {
  spec: {
    request: string;
    signerName: string;
    usages?: string[];
    username?: string;
    uid?: string;
    groups?: string[];
    expirationSeconds?: number;
  };
  status: { conditions?: (Condition & { lastUpdateTime?: string })[]; certificate?: string };
}

export const verdicts = ['Approved', 'Denied'];
const leastSeconds = 600;

export const signingRequestKind = messageKind<SigningRequest>(names.CertificateSigningRequest, {
  description: 'Asks a signer for a certificate; it issues one when the request is approved.',
  columns: [
    ['SignerName', 'Who is asked.', ({ spec }) => spec.signerName],
    ['Requestor', 'Who asks.', ({ spec }) => spec.username],
    ['RequestedDuration', 'For how long, in seconds.', ({ spec }) => shown(spec.expirationSeconds)],
    ['Condition', 'What became of it.', ({ status }) => stateOf(status)],
  ],
  selectableFields: { 'spec.signerName': ({ spec }) => spec.signerName },
  validate: ({ spec }, old) => [
    ...(old && !isDeepStrictEqual(spec, old.spec) ? [{ field: 'spec', message: 'field is immutable' }] : []),
    ...(Buffer.from(spec.request, 'base64').toString().includes('-----BEGIN CERTIFICATE REQUEST-----')
      ? []
      : [{ field: 'spec.request', message: 'must be a certificate request in PEM' }]),
    ...(spec.signerName.includes('/')
      ? []
      : [{ field: 'spec.signerName', message: 'must be a domain, a slash and a name' }]),
    ...((spec.expirationSeconds ?? leastSeconds) < leastSeconds
      ? [
          {
            field: 'spec.expirationSeconds',
            message: `may not specify a duration less than ${leastSeconds} seconds`,
          },
        ]
      : []),
  ],
  validateStatus: ({ status }) =>
    verdicts.every((verdict) => status.conditions?.some(({ type }) => type === verdict))
      ? [{ field: 'status.conditions', message: 'Approved and Denied conditions are mutually exclusive' }]
      : [],
});

function stateOf({ conditions = [], certificate }: SigningRequest['status']): string {
  const has = (type: string): boolean => conditions.some((condition) => condition.type === type);
  const verdict = verdicts.find(has) ?? 'Pending';
  return [verdict, ...(has('Failed') ? ['Failed'] : []), ...(certificate ? ['Issued'] : [])].join(',');
}
