/**
 * CertificateSigningRequest (certificates.k8s.io/v1): a request for a certificate, and its approval state.
 * The signer writes the certificate into the status. The built-in signers are implemented in
 * controllers/access/certificate-signer. All other signers are external programs.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Condition } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { cellOrNone, messageKind } from '../stored-only/message-kind.ts';

export type SigningRequest = KubeObject & {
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
};

export const approvalConditionTypes = ['Approved', 'Denied'];
const minExpirationSeconds = 600;

export const signingRequestKind = messageKind<SigningRequest>(names.CertificateSigningRequest, {
  description: 'A request for a certificate. The signer issues it once the request is approved.',
  columns: [
    ['SignerName', 'The signer that the request is addressed to.', ({ spec }) => spec.signerName],
    ['Requestor', 'The user who created the request.', ({ spec }) => spec.username],
    [
      'RequestedDuration',
      'The requested certificate lifetime, in seconds.',
      ({ spec }) => cellOrNone(spec.expirationSeconds),
    ],
    [
      'Condition',
      'Whether the request is pending, approved, denied, failed or issued.',
      ({ status }) => stateOf(status),
    ],
  ],
  selectableFields: { 'spec.signerName': ({ spec }) => spec.signerName },
  validate: ({ spec }, old) => [
    ...(old && !isDeepStrictEqual(spec, old.spec) ? [{ field: 'spec', message: 'field is immutable' }] : []),
    ...(Buffer.from(spec.request, 'base64').toString().includes('-----BEGIN CERTIFICATE REQUEST-----')
      ? []
      : [{ field: 'spec.request', message: 'must be a PEM-encoded certificate request' }]),
    ...(spec.signerName.includes('/')
      ? []
      : [
          {
            field: 'spec.signerName',
            message: 'must have the form <domain>/<name>, such as example.com/signer',
          },
        ]),
    ...((spec.expirationSeconds ?? minExpirationSeconds) < minExpirationSeconds
      ? [
          {
            field: 'spec.expirationSeconds',
            message: `may not specify a duration less than ${minExpirationSeconds} seconds`,
          },
        ]
      : []),
  ],
  validateStatus: ({ status }) =>
    approvalConditionTypes.every((verdict) => status.conditions?.some(({ type }) => type === verdict))
      ? [{ field: 'status.conditions', message: 'Approved and Denied conditions are mutually exclusive' }]
      : [],
});

function stateOf({ conditions = [], certificate }: SigningRequest['status']): string {
  const has = (type: string): boolean => conditions.some((condition) => condition.type === type);
  const verdict = approvalConditionTypes.find(has) ?? 'Pending';
  return [verdict, ...(has('Failed') ? ['Failed'] : []), ...(certificate ? ['Issued'] : [])].join(',');
}
