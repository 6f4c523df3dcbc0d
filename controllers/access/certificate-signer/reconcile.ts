/**
 * Signs approved CertificateSigningRequests for the built-in Kubernetes and Gantry signers, and deletes
 * requests that are no longer needed. Requests that need the cluster CA stay unsigned if no CA is configured.
 */
import { gantrySigners, whyNotSigned } from '../../../api/kinds/certificates/signers.ts';
import type { SigningRequest } from '../../../api/kinds/certificates/signing-request.ts';
import { CertificateSigningRequest } from '../../../api/kinds/resources.ts';
import { serviceSigner } from '../../../api/kinds/tasks/service-identity.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { controller, type ReconcileContext, type Result } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { certificateLifetimeSeconds, isToBeSigned, requestExpiryMs } from './decide.ts';
import { serviceCertificate } from './service-certificate.ts';
import {
  certificateExpiryMs,
  issue,
  type ParsedRequest,
  parseRequest,
  type SignerConfig,
} from './signing.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock'>;

export const certificateSigner = (signing?: SignerConfig) =>
  controller(CertificateSigningRequest)
    .options({ name: 'certificate-signer' })
    .reconcile(async (request, context) => {
      if (request.spec.signerName === serviceSigner && isToBeSigned(request)) {
        await signAndUpdateStatus(request, context, (parsed) => serviceCertificate(parsed, request, context));
        return undefined;
      }
      const isForStore = request.spec.signerName === gantrySigners.storeAuthority;
      const files = isForStore ? signing?.store : signing;
      if (!signing || !files || !isToBeSigned(request)) return deleteWhenExpired(request, context);
      const own = { ...signing, ...files };
      await signAndUpdateStatus(request, context, (parsed) =>
        certificateOf(parsed, request, own, context.clock.now()),
      );
      return undefined;
    });

async function signAndUpdateStatus(
  request: SigningRequest,
  { client, clock }: Context,
  sign: (parsed: ParsedRequest) => Promise<string>,
): Promise<void> {
  const { spec, status } = request;
  const { usages = [], signerName } = spec;
  const nowMs = clock.now();
  let next: Pick<SigningRequest['status'], 'certificate' | 'conditions'>;
  try {
    const parsed = await parseRequest(spec.request);
    const refusal = whyNotSigned(signerName, parsed.requested, usages);
    if (refusal !== undefined) throw new ApiError('BadRequest', refusal);
    next = { certificate: Buffer.from(await sign(parsed)).toString('base64') };
  } catch (error) {
    if (!hasReason(error, 'BadRequest')) throw error;
    next = { conditions: [...(status.conditions ?? []), failure(messageOf(error), timestamp(nowMs))] };
  }
  await ignoringChanges(() =>
    client.updateStatus(CertificateSigningRequest, { ...request, status: { ...status, ...next } }),
  );
}

function certificateOf(
  parsed: ParsedRequest,
  { spec }: SigningRequest,
  files: SignerConfig,
  nowMs: number,
): Promise<string> {
  return issue(parsed, files, {
    usages: spec.usages ?? [],
    seconds: certificateLifetimeSeconds(spec, files.mostSeconds),
    nowMs,
  });
}

function failure(message: string, now: string) {
  const reason = 'SignerValidationFailure';
  return {
    type: 'Failed',
    status: 'True' as const,
    reason,
    message,
    lastUpdateTime: now,
    lastTransitionTime: now,
  };
}

async function deleteWhenExpired(
  request: SigningRequest,
  { client, clock }: Context,
): Promise<Result | undefined> {
  const { certificate } = request.status;
  const ends = certificate ? certificateExpiryMs(Buffer.from(certificate, 'base64')) : undefined;
  const leftMs = requestExpiryMs(request, ends) - clock.now();
  if (leftMs > 0) return { requeueAfterMs: leftMs };
  const { name, uid = '' } = request.metadata;
  return ignoringChanges(() =>
    client.delete(CertificateSigningRequest, { name }, { preconditions: { uid } }),
  );
}
