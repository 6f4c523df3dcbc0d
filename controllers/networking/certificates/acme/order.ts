/**
 * Obtains one certificate through ACME (RFC 8555, section 7.4): creates an order, completes its challenges,
 * submits the CSR and downloads the certificate. Each step depends only on the order's current status, so an
 * interrupted order can be resumed.
 */
import { createHash } from 'node:crypto';
import type { Clock } from '../../../../lib/clock.ts';
import { doublingInterval, poll } from '../../../../lib/poll.ts';
import type { AcmeClient, AcmeResponse } from './acme-client.ts';
import { AcmeError, type AcmeProblem } from './acme-error.ts';

export type ChallengeType = 'http-01' | 'dns-01';

export interface Challenge {
  type: ChallengeType;
  /** The host name, without the `*.` prefix of a wildcard. */
  host: string;
  token: string;
  /** For dns-01, the value of the TXT record `_acme-challenge.<host>`. */
  txt: string;
}

export interface ChallengeSolver {
  typeFor: (name: { host: string; isWildcard: boolean }) => ChallengeType;
  /**
   * Sets up the challenge responses, and resolves once the ACME server can validate them. Throws if that
   * fails.
   */
  prepare: (challenges: readonly Challenge[]) => Promise<void>;
  /** Cleans up the challenge responses. Called whether or not validation succeeded. */
  remove: (challenges: readonly Challenge[]) => Promise<void>;
}

export interface OrderOptions {
  client: AcmeClient;
  hosts: readonly string[];
  /** The certificate signing request (PKCS #10), DER-encoded. */
  request: Buffer;
  /** The URL of an existing order to resume. */
  known?: string | undefined;
  /** The ID of the certificate that this order renews. */
  replaces?: string | undefined;
  /**
   * Saves the URL of a newly created ACME order, so that a later attempt can resume that order. Called before
   * any challenge is attempted.
   */
  onOrder: (url: string) => Promise<void>;
  solver: ChallengeSolver;
  clock: Clock;
  signal: AbortSignal;
}

interface Order {
  status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid';
  authorizations: string[];
  finalize: string;
  certificate?: string;
  error?: AcmeProblem;
}

interface Authorization {
  status: 'pending' | 'valid' | 'invalid' | 'deactivated' | 'expired' | 'revoked';
  identifier: { value: string };
  wildcard?: boolean;
  challenges: { type: string; url: string; token: string; status: string; error?: AcmeProblem }[];
}

const firstPauseMs = 500;
const longestPauseMs = 15_000;
/**
 * How long to poll the ACME server for a status change. A CA validates each challenge from several network
 * locations, and normally signs the certificate within seconds.
 */
const pollTimeoutMs = 180_000;

/** Returns the certificate and its chain as PEM. Throws AcmeError if the ACME server does not issue it. */
export async function obtainByOrder(work: OrderOptions): Promise<string> {
  const { client, request } = work;
  const { url, order } = await beginOrder(work);
  let now = order;
  if (now.status === 'pending') {
    await solveChallenges(now, work);
    now = await pollWhile<Order>(url, ['pending'], work);
  }
  if (now.status === 'ready') {
    const csr = request.toString('base64url');
    now = (await client.post<Order>(now.finalize, { csr })).body;
  }
  if (now.status !== 'valid') now = await pollWhile<Order>(url, ['ready', 'processing'], work);
  if (now.status === 'valid' && now.certificate) return (await client.read<string>(now.certificate)).body;
  throw new AcmeError(
    now.error ?? { detail: `no certificate was issued; the ACME order has status ${now.status}` },
  );
}

async function beginOrder(work: OrderOptions): Promise<{ url: string; order: Order }> {
  const { client, hosts, known, onOrder } = work;
  if (known) {
    // Resume the ACME order from an earlier attempt. If that order is invalid or the ACME server no longer
    // has it, create a new order.
    const order = await client.read<Order>(known).catch((error: unknown) => {
      if (!(error instanceof AcmeError)) throw error;
      return undefined;
    });
    if (order && order.body.status !== 'invalid') return { url: known, order: order.body };
  }
  const { location: url, body } = await client.newOrder<Order>(hosts, work.replaces);
  await onOrder(url);
  return { url, order: body };
}

async function solveChallenges({ authorizations }: Order, work: OrderOptions): Promise<void> {
  const { client, solver } = work;
  const thumbprint = await client.thumbprint();
  const open: { url: string; at: string; challenge: Challenge }[] = [];
  for (const url of authorizations) {
    const { body } = await client.read<Authorization>(url);
    if (body.status !== 'pending') continue;
    const host = body.identifier.value;
    const type = solver.typeFor({ host, isWildcard: body.wildcard === true });
    const offered = body.challenges.find((each) => each.type === type);
    if (!offered)
      throw new AcmeError({ detail: `the ACME server does not offer the ${type} challenge for ${host}` });
    const txt = createHash('sha256').update(`${offered.token}.${thumbprint}`).digest('base64url');
    open.push({ url, at: offered.url, challenge: { type, host, token: offered.token, txt } });
  }
  const challenges = open.map(({ challenge }) => challenge);
  try {
    await solver.prepare(challenges);
    for (const { at } of open) await client.post(at, {});
    for (const { url } of open) {
      const { status, identifier, challenges } = await pollWhile<Authorization>(url, ['pending'], work);
      if (status === 'valid') continue;
      const problem = challenges.find(({ error }) => error)?.error;
      throw new AcmeError({ ...problem, detail: `${identifier.value}: ${problem?.detail ?? status}` });
    }
  } finally {
    await solver.remove(challenges);
  }
}

/** Polls the URL while the resource's status is one of `pendingStatuses`, then returns the resource. */
async function pollWhile<T extends { status: string }>(
  url: string,
  pendingStatuses: readonly string[],
  { client, clock, signal }: OrderOptions,
): Promise<T> {
  let askedMs = 0;
  const read = async (): Promise<T | false> => {
    const { body, retryAfterMs = 0 }: AcmeResponse<T> = await client.read<T>(url);
    askedMs = Math.min(retryAfterMs, longestPauseMs);
    return !pendingStatuses.includes(body.status) && body;
  };
  const doubling = doublingInterval(firstPauseMs, longestPauseMs);
  const intervalMs = (waitedMs: number): number => Math.max(doubling(waitedMs), askedMs);
  const body = await poll(read, { clock, intervalMs, timeoutMs: pollTimeoutMs, signal });
  if (body) return body;
  throw new AcmeError({
    detail: `timed out after ${pollTimeoutMs / 60_000} minutes waiting for the ACME server to process the order`,
  });
}
