/**
 * CertificateSigningRequest (certificates.k8s.io/v1): a request for a certificate, and its approval state.
 * The signer writes the certificate into the status. The built-in signers are implemented in
 * controllers/access/certificate-signer. All other signers are external programs.
 */

import type { Cause } from '../../meta/api-error.ts';
import { type Condition, conditionOf } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { forbidden } from '../causes.ts';
import { anyValue, changedFields, rules } from '../field-rules.ts';
import { names } from '../names.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import { cellOrNone, messageKind } from '../stored-only/message-kind.ts';
import { among, dnsSubdomain, domainWithParts, maxLength, unique } from '../value-rules.ts';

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
  // As in Kubernetes, an update keeps the spec. Clients send their manifest again, which lacks the requester.
  applyDefaults: (request, old) => {
    if (old) request.spec = old.spec;
  },
  ignoresSpecUpdates: true,
  validate: ({ spec }) => specCauses(spec, 'spec'),
  validateStatus: (request, old) => [
    ...statusCauses(request.status, 'status'),
    ...withdrawnCauses(request, old),
  ],
});

const usages = [
  ...['signing', 'digital signature', 'content commitment', 'key encipherment', 'key agreement'],
  ...['data encipherment', 'cert sign', 'crl sign', 'encipher only', 'decipher only', 'any', 'server auth'],
  ...['client auth', 'code signing', 'email protection', 's/mime', 'ipsec end system', 'ipsec tunnel'],
  ...['ipsec user', 'timestamping', 'ocsp signing', 'microsoft sgc', 'netscape sgc'],
];

function signerNameProblem(name: string): string | false | undefined {
  const [domain = '', path = '', ...rest] = name.split('/');
  if (path === '' || rest.length > 0) return 'must have the form <domain>/<name>, such as example.com/signer';
  return domainWithParts(2)(domain) || path.split('.').map(dnsSubdomain).find(Boolean);
}

const pem = (label: string) => (encoded: string) =>
  !Buffer.from(encoded, 'base64').includes(`-----BEGIN ${label}-----`) &&
  `must be a PEM-encoded ${label.toLowerCase()}`;

const specCauses = rules<MessageFields<'CertificateSigningRequestSpec'>>({
  'request!': pem('CERTIFICATE REQUEST'),
  'signerName!': [signerNameProblem, maxLength(571)],
  'usages!': [unique(), { '[]': among(...usages) }],
  expirationSeconds: (seconds: number) =>
    seconds < minExpirationSeconds && `may not specify a duration less than ${minExpirationSeconds} seconds`,
});

/** A request keeps these conditions for good, and they are always true. */
const finalTypes = [...approvalConditionTypes, 'Failed'];

const statusCauses = rules<MessageFields<'CertificateSigningRequestStatus'>>({
  certificate: pem('CERTIFICATE'),
  conditions: [
    unique('type'),
    {
      '[]': [
        { 'type!': anyValue },
        ({ type, status }: Condition) => ({ status: finalTypes.includes(type) && among('True')(status) }),
      ],
    },
    (conditions: Condition[]) =>
      approvalConditionTypes.every((verdict) => conditions.some(({ type }) => type === verdict)) &&
      'Approved and Denied conditions are mutually exclusive',
  ],
});

function withdrawnCauses(request: SigningRequest, old: SigningRequest): Cause[] {
  const has = ({ status }: SigningRequest, type: string) =>
    conditionOf(status.conditions, type) !== undefined;
  const removed = finalTypes.find((type) => has(old, type) && !has(request, type));
  return [
    ...(removed
      ? [forbidden('status.conditions', `updates may not remove a condition of type "${removed}"`)]
      : []),
    ...(old.status.certificate ? changedFields(request, old, ['status.certificate']) : []),
  ];
}

function stateOf({ conditions = [], certificate }: SigningRequest['status']): string {
  const has = (type: string): boolean => conditions.some((condition) => condition.type === type);
  const verdict = approvalConditionTypes.find(has) ?? 'Pending';
  return [verdict, ...(has('Failed') ? ['Failed'] : []), ...(certificate ? ['Issued'] : [])].join(',');
}
