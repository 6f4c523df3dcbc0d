/** Decides whether to sign a CertificateSigningRequest, and how long to retain it. Pure functions. */
import { gantrySigners, kubernetesSigners } from '../../../api/kinds/certificates/signers.ts';
import type { SigningRequest } from '../../../api/kinds/certificates/signing-request.ts';
import { serviceSigner } from '../../../api/kinds/tasks/service-identity.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';

const hourMs = 3_600_000;
/**
 * How long an issued or denied request is retained, as in kube-controller-manager. This gives the client time
 * to read the result.
 */
const completedRetentionMs = hourMs;
const pendingRetentionMs = 24 * hourMs;

const ownSigners: readonly string[] = [
  ...Object.values(kubernetesSigners),
  ...Object.values(gantrySigners),
  serviceSigner,
];

/**
 * Returns whether the request is approved and still needs a certificate. Requests for other signer names are
 * left to external signers.
 */
export function isToBeSigned({ spec, status }: SigningRequest): boolean {
  const { certificate, conditions } = status;
  return (
    ownSigners.includes(spec.signerName) &&
    !certificate &&
    isConditionTrue(conditions, 'Approved') &&
    !isConditionTrue(conditions, 'Failed')
  );
}

/**
 * Returns the time at which a CertificateSigningRequest should be deleted. `certificateEndsMs` is the expiry
 * time of the issued certificate, if that certificate could be parsed.
 */
export function requestExpiryMs({ metadata, status }: SigningRequest, certificateEndsMs?: number): number {
  const { certificate, conditions = [] } = status;
  const createdMs = Date.parse(metadata.creationTimestamp ?? '');
  const answers = conditions.filter(({ type }) => (type === 'Approved' ? certificate : true));
  const answeredAtMs = answers.map((each) =>
    Date.parse(each.lastUpdateTime ?? metadata.creationTimestamp ?? ''),
  );
  const endMs =
    answeredAtMs.length > 0
      ? Math.min(...answeredAtMs) + completedRetentionMs
      : createdMs + pendingRetentionMs;
  return Math.min(endMs, certificateEndsMs ?? Number.POSITIVE_INFINITY);
}

/**
 * Returns the certificate's lifetime in seconds: the requested duration, but at least ten minutes and at most
 * the signer's maximum.
 */
export function certificateLifetimeSeconds(
  { expirationSeconds }: SigningRequest['spec'],
  mostSeconds: number,
): number {
  return Math.min(mostSeconds, Math.max(600, expirationSeconds ?? mostSeconds));
}
