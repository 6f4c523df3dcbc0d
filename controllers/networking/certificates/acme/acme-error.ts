/** An error response from an ACME server (RFC 7807, and RFC 8555, section 6.7). */
import { sanitizeOutput } from '../../../autoscaling/node-pool/provider/request.ts';

export interface AcmeProblem {
  type?: string;
  detail?: string;
  subproblems?: (AcmeProblem & { identifier?: { value?: string } })[];
}

const namespace = 'urn:ietf:params:acme:error:';

export class AcmeError extends Error {
  override name = 'AcmeError';
  /** The ACME error type, such as `rateLimited` or `badNonce`. Empty for errors that ACME does not define. */
  readonly kind: string;
  /** How long the server asks the client to wait before retrying. */
  readonly retryAfterMs: number | undefined;

  constructor(problem: AcmeProblem, retryAfterMs?: number) {
    super(formatProblem(problem));
    this.kind = problem.type?.startsWith(namespace) ? problem.type.slice(namespace.length) : '';
    this.retryAfterMs = retryAfterMs;
  }
}

function formatProblem({ type, detail, subproblems = [] }: AcmeProblem): string {
  const parts = subproblems.map(({ identifier, ...part }) =>
    [identifier?.value, part.detail].filter(Boolean).join(': '),
  );
  return sanitizeOutput(
    [detail ?? type ?? 'the ACME server returned an error without details', ...parts].join('; '),
  );
}
