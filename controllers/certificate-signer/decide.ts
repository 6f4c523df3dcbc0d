/** What is to be done about a request for a certificate, and until when it is kept. Pure. */
import { gantrySigners, kubernetesSigners } from '../../api/kinds/certificates/signers.ts';
import type { SigningRequest } from '../../api/kinds/certificates/signing-request.ts';
import { serviceSigner } from '../../api/kinds/tasks/service-identity.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';

const hourMs = 3_600_000;
/** kube-controller-manager's: there was time to fetch the certificate, or to see the refusal. */
const answeredMs = hourMs;
const openMs = 24 * hourMs;

const ownSigners: readonly string[] = [
  ...Object.values(kubernetesSigners),
  ...Object.values(gantrySigners),
  serviceSigner,
];

/** Others have signers of their own. */
export function isToBeSigned({ spec, status }: SigningRequest): boolean {
  const { certificate, conditions } = status;
  return (
    ownSigners.includes(spec.signerName) &&
    !certificate &&
    isConditionTrue(conditions, 'Approved') &&
    !isConditionTrue(conditions, 'Failed')
  );
}

/** When it is deleted. `certificateEndsMs`: of the one in it, if it could be read. */
export function endOfRequestMs({ metadata, status }: SigningRequest, certificateEndsMs?: number): number {
  const { certificate, conditions = [] } = status;
  const createdMs = Date.parse(metadata.creationTimestamp ?? '');
  const answers = conditions.filter(({ type }) => (type === 'Approved' ? certificate : true));
  const answeredAtMs = answers.map((each) =>
    Date.parse(each.lastUpdateTime ?? metadata.creationTimestamp ?? ''),
  );
  const endMs = answeredAtMs.length > 0 ? Math.min(...answeredAtMs) + answeredMs : createdMs + openMs;
  return Math.min(endMs, certificateEndsMs ?? Number.POSITIVE_INFINITY);
}

/** Seconds that a certificate is good for: as long as was asked, from ten minutes to what the signer gives. */
export function secondsOf({ expirationSeconds }: SigningRequest['spec'], mostSeconds: number): number {
  return Math.min(mostSeconds, Math.max(600, expirationSeconds ?? mostSeconds));
}
