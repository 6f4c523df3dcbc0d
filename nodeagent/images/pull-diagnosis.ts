/** Determines why a pull failed, from the types and codes of its errors and never from their text. Pure functions. */
import { formatReference, type ImageName } from '../../api/kinds/tasks/image-reference.ts';
import {
  explainPullFailure,
  type PullFailure,
  type PullFailureCause,
} from '../../api/kinds/tasks/pull-failure.ts';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { type Credential, credentialsFor } from '../../api/registry/credentials.ts';
import { RegistryResponseError } from '../../api/registry/registry-error.ts';
import { hasCode } from '../../lib/errors.ts';
import { ProxyRefusedError, ProxyUnreachableError } from '../../lib/outbound/proxy.ts';
import { ConnectionError } from './registry/connections.ts';

export interface PullAttempt {
  name: ImageName;
  taskLogins: readonly Credential[];
  nodeLogins: readonly Credential[];
  hasUnreadableLogin: boolean;
  isLocalCluster: boolean;
  isOffline: boolean;
}

/** A failed pull whose cause is known. The message includes the advice. */
export class DiagnosedPullError extends ApiError {
  readonly failure: PullFailure;

  constructor(error: ApiError, failure: PullFailure) {
    const { problem, advice } = explainPullFailure(failure);
    super(error.reason, `${problem} (${error.message.trim()}); ${advice}`, error.details, error);
    this.failure = failure;
  }
}

type Diagnosis = Pick<PullFailure, 'cause' | 'host'>;

/** Returns the error unchanged if neither the network nor the registry caused it, as with a full disk. */
export function withDiagnosis(error: unknown, attempt: PullAttempt): unknown {
  const found = diagnose(error, attempt);
  if (!found) return error;
  return new DiagnosedPullError(asApiError(error), {
    ...found,
    image: formatReference(attempt.name),
    ...(attempt.isLocalCluster && { localCluster: true }),
  });
}

function diagnose(error: unknown, attempt: PullAttempt): Diagnosis | undefined {
  const { registry } = attempt.name;
  if (error instanceof RegistryResponseError) return { cause: responseCause(error, attempt), host: registry };
  if (error instanceof ConnectionError) {
    const cause = connectionCause(error.cause, attempt);
    return cause && { cause, host: error.host };
  }
  if (error instanceof ApiError && error.cause instanceof AggregateError) {
    // Mirrors failed first, and the registry last. A node that cannot reach the registry depends on its mirrors.
    const { errors } = error.cause;
    const last: unknown = errors.at(-1);
    if (last instanceof RegistryResponseError) return diagnose(last, attempt);
    return errors
      .map((each) => diagnose(each, attempt))
      .find((each) => each && each.cause !== 'ImageNotFound');
  }
  // The connection broke in the middle of a response.
  return hasCode(error, 'ECONNRESET', 'ETIMEDOUT') ? { cause: 'HostUnreachable', host: registry } : undefined;
}

function responseCause({ reason }: ApiError, attempt: PullAttempt): PullFailureCause {
  if (reason === 'NotFound') return 'ImageNotFound';
  if (reason === 'TooManyRequests') return 'RateLimited';
  if (reason === 'ServiceUnavailable') return 'RegistryUnavailable';
  if (credentialsFor(attempt.taskLogins, attempt.name).length > 0) return 'PullSecretRejected';
  if (credentialsFor(attempt.nodeLogins, attempt.name).length > 0) return 'LoginRejected';
  return attempt.hasUnreadableLogin ? 'LoginUnreadable' : 'LoginRequired';
}

/** The error codes of Node.js and OpenSSL. The first match applies. */
const causesByCode: readonly (readonly [RegExp, PullFailureCause])[] = [
  [/^ENOTFOUND$/, 'HostNotFound'],
  [/^EAI_/, 'DNSUnavailable'],
  [/^ECONNREFUSED$/, 'RegistryUnavailable'],
  [/^E((NET|HOST)(UNREACH|DOWN)|TIMEDOUT|CONNRESET|PIPE|ADDRNOTAVAIL)$/, 'HostUnreachable'],
  [
    /SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|^CERT_(UNTRUSTED|SIGNATURE_FAILURE)$/,
    'CertificateUntrusted',
  ],
  [/^(EPROTO$|ERR_SSL_|ERR_TLS_|CERT_|INVALID_(CA|PURPOSE)$)/, 'TLSFailed'],
];
const noConnectivity: readonly PullFailureCause[] = ['HostNotFound', 'DNSUnavailable', 'HostUnreachable'];

function connectionCause(error: unknown, { isOffline }: PullAttempt): PullFailureCause | undefined {
  if (error instanceof ProxyRefusedError) return 'ProxyFailed';
  if (error instanceof ProxyUnreachableError) return isOffline ? 'Offline' : 'ProxyFailed';
  // A host with several addresses has an error for each, and IPv6 is often unreachable where IPv4 works.
  const errors: NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
  const cause = causesByCode.find(([pattern]) => errors.some(({ code = '' }) => pattern.test(code)))?.[1];
  return isOffline && cause && noConnectivity.includes(cause) ? 'Offline' : cause;
}
