/**
 * The cluster's own ingress CA. It issues certificates for Ingress hosts when no ACME server is configured.
 */
import { ingressCaConfigMap } from '../../../api/kinds/certificates/certificate-names.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { type CaKeyPair, parseRequest, sign } from '../../access/certificate-signer/signing.ts';
import { ensureCa } from '../../access/certificate-signer/workload-ca.ts';
import { ownIssuer } from './decide.ts';

const leafSeconds = 90 * 86_400;

/**
 * The certificate and key of the ingress CA. `id` contains a hash of the certificate, so it changes when the
 * CA is replaced.
 */
export interface IngressCa extends CaKeyPair {
  id: string;
}

export async function ensureIngressCa(
  context: Pick<ReconcileContext, 'client' | 'clock'>,
): Promise<IngressCa> {
  const authority = await ensureCa({ record: ingressCaConfigMap, title: 'Gantry ingress' }, context);
  const digest = sha256Hex(authority.certificate, 16);
  return { ...authority, id: `${ownIssuer}${digest}` };
}

/** Signs `request`, a DER-encoded PKCS #10 request, and returns the certificate as PEM. */
export async function signForHosts(request: Buffer, authority: CaKeyPair, nowMs: number): Promise<string> {
  const pem = `-----BEGIN CERTIFICATE REQUEST-----\n${request.toString('base64')}\n-----END CERTIFICATE REQUEST-----\n`;
  const usages = ['digital signature', 'server auth'];
  const parsed = await parseRequest(Buffer.from(pem).toString('base64'));
  return sign(parsed, authority, { usages, seconds: leafSeconds, nowMs });
}
