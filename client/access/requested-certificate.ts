/**
 * Certificates that the cluster's own authorities sign for who asks: the key is made here and never leaves. The request waits
 * for who approves it: the controllers by themselves for machines of the cluster, people for everybody else.
 */
import { webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import { gantrySigners, kubernetesSigners, nodeUserPrefix } from '../../api/kinds/certificates/signers.ts';
import type { SigningRequest } from '../../api/kinds/certificates/signing-request.ts';
import { CertificateSigningRequest } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { generateKeys, loadX509, privateKeyPem, signingAlgorithm } from '../../api/meta/certificates/x509.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { type Clock, sleep, systemClock } from '../../lib/clock.ts';
import type { Client } from '../client.ts';

export interface WantedCertificate {
  /** `kubernetes.io/kube-apiserver-client-kubelet` */
  signer: string;
  commonName: string;
  organizations?: readonly string[];
  /** Subject alternative names: IP addresses and host names, told apart by their form. */
  hosts?: readonly string[];
  /** `digital signature`, `client auth`, … */
  usages: readonly string[];
  /** For so long at most; default: as long as the signer gives. */
  seconds?: number;
}

/** Those of a node agent: to the API server, and as a server itself. */
export function nodeCertificates(name: string, address: string) {
  const whose = { commonName: `${nodeUserPrefix}${name}`, organizations: ['system:nodes'] };
  const { nodeClient, nodeServer } = kubernetesSigners;
  return {
    client: { ...whose, signer: nodeClient, usages: ['digital signature', 'client auth'] },
    serving: {
      ...whose,
      signer: nodeServer,
      usages: ['digital signature', 'server auth'],
      hosts: [name, address],
    },
  } satisfies Record<string, WantedCertificate>;
}

/** By which the server of that name signs for the cluster, or for its store. */
export function serverAuthority(name: string, of: 'cluster' | 'store' = 'cluster'): WantedCertificate {
  const usages = ['cert sign'];
  return of === 'cluster'
    ? { signer: gantrySigners.authority, commonName: `gantry-ca-${name}`, usages }
    : { signer: gantrySigners.storeAuthority, commonName: `gantry-store-ca-${name}`, usages };
}

export interface RequestOptions {
  /** Called once the request is there: whoever may, approves it. */
  onAsked?: (request: SigningRequest) => Promise<unknown>;
  /** How long to wait for the answer; default 60 s. */
  timeoutMs?: number;
  clock?: Clock;
  signal?: AbortSignal;
}

/** PEM; after the certificate come those of the authorities between it and the cluster's root. */
export interface IssuedCertificate {
  certPem: string;
  keyPem: string;
}

const firstPauseMs = 50;
const longestPauseMs = 1_000;

/** Throws ApiError Forbidden when it is refused, Timeout when nobody approves it in time. */
export async function requestCertificate(
  client: Pick<Client, 'create' | 'get'>,
  wanted: WantedCertificate,
  { onAsked, timeoutMs = 60_000, clock = systemClock, signal }: RequestOptions = {},
): Promise<IssuedCertificate> {
  const { keyPem, requestPem } = await createRequest(wanted);
  const { signer, usages, seconds } = wanted;
  const request = Buffer.from(requestPem).toString('base64');
  const created = await client.create(
    CertificateSigningRequest,
    {
      metadata: { generateName: 'csr-' },
      spec: {
        request,
        signerName: signer,
        usages: [...usages],
        ...(seconds === undefined ? {} : { expirationSeconds: seconds }),
      },
    },
    { signal },
  );
  await onAsked?.(created);
  const { metadata } = created;
  const untilMs = clock.monotonicMs() + timeoutMs;
  for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
    const asked = await client.get(CertificateSigningRequest, { name: metadata.name }, { signal });
    const certPem = answerOf(asked);
    if (certPem !== undefined) return { certPem, keyPem };
    if (clock.monotonicMs() >= untilMs || signal?.aborted) throw unanswered(asked, timeoutMs);
    await sleep(clock, pauseMs, signal);
  }
}

/** A new key, and the PKCS #10 request that it signed. */
export async function createRequest(
  wanted: WantedCertificate,
): Promise<{ keyPem: string; requestPem: string }> {
  const { commonName, organizations = [], hosts = [] } = wanted;
  const x509 = await loadX509();
  const keys = await generateKeys();
  const names = hosts.map((host) => ({ type: isIP(host) ? ('ip' as const) : ('dns' as const), value: host }));
  const request = await x509.Pkcs10CertificateRequestGenerator.create(
    {
      name: [...organizations.map((organization) => ({ O: [organization] })), { CN: [commonName] }],
      keys,
      signingAlgorithm,
      extensions: names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : [],
    },
    webcrypto,
  );
  return { keyPem: await privateKeyPem(x509, keys), requestPem: `${request.toString('pem')}\n` };
}

/** Undefined while there is none. */
function answerOf({ spec, status }: SigningRequest): string | undefined {
  const refusal = ['Denied', 'Failed'].find((type) => isConditionTrue(status.conditions, type));
  if (refusal !== undefined) {
    const { message = 'no reason was given' } = conditionOf(status.conditions, refusal) ?? {};
    throw new ApiError('Forbidden', `the certificate was refused by ${spec.signerName}: ${message}`);
  }
  return status.certificate ? Buffer.from(status.certificate, 'base64').toString() : undefined;
}

function unanswered({ metadata: { name }, status }: SigningRequest, timeoutMs: number): ApiError {
  const doubt = conditionOf(status.conditions, 'Undecided')?.message;
  const what = isConditionTrue(status.conditions, 'Approved')
    ? "is approved and was not signed: do the controllers run, and have the authority's files?"
    : `waits for approval: "kubectl certificate approve ${name}"${doubt ? `, as ${doubt}` : ''}`;
  return new ApiError('Timeout', `no certificate within ${timeoutMs / 1000} s: the request ${name} ${what}`);
}
