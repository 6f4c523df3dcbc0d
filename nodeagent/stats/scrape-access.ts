/**
 * Decides whether a bearer token may read the node's metrics. Like the kubelet, the agent asks the API
 * server: a TokenReview names the user, and a SubjectAccessReview checks `get` on `nodes/metrics` or
 * `nodes/stats` of this node (design 0060).
 *
 * Invariant: callers without permission can cause only a limited rate of reviews, and can neither evict nor
 * delay the decision for a token that was allowed before.
 */
import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { RecentMap } from '../../lib/recent-map.ts';
import { TokenBuckets } from '../../lib/token-buckets.ts';
import type { PartOptions } from '../part-options.ts';

type Subresource = 'metrics' | 'stats';

/** The only paths that a token can open, with the subresource of `nodes` that each one needs. */
const subresources: ReadonlyMap<string, Subresource> = new Map([
  ['/metrics', 'metrics'],
  ['/metrics/cadvisor', 'metrics'],
  ['/metrics/probes', 'metrics'],
  ['/metrics/resource', 'metrics'],
  ['/stats/summary', 'stats'],
]);

const allowedForMs = 120_000;
const refusedForMs = 30_000;
const maxDecisions = 256;
const reviewTimeoutMs = 5000;

export interface ScrapeAccessOptions extends PartOptions {
  client: Pick<Client, 'raw'>;
  node: string;
}

export type ScrapeRequest = Pick<IncomingMessage, 'method' | 'url' | 'headers'> & {
  socket: { remoteAddress?: string | undefined };
};

interface Decision {
  /** Unset if the token has the permission. */
  refusal: ApiError | undefined;
  untilMs: number;
}

interface TokenStatus {
  authenticated?: boolean;
  user?: { username?: string; groups?: string[] };
}

export class ScrapeAccess {
  readonly #options: ScrapeAccessOptions;
  /** Decisions by subresource and token hash. Refusals have their own map, so they evict no permission. */
  readonly #allowed = new RecentMap<string, Decision>(maxDecisions);
  readonly #refused = new RecentMap<string, Decision>(maxDecisions);
  readonly #reviews = new Map<string, Promise<Decision>>();
  readonly #perAddress: TokenBuckets;
  readonly #perNode: TokenBuckets;

  constructor(options: ScrapeAccessOptions) {
    const { clock } = options;
    this.#options = options;
    this.#perAddress = new TokenBuckets({ clock, burst: 10, refillMs: 1000 });
    this.#perNode = new TokenBuckets({ clock, burst: 50, refillMs: 100 });
  }

  /**
   * Resolves if the request's bearer token may read the path. Otherwise throws ApiError Unauthorized,
   * Forbidden, TooManyRequests or ServiceUnavailable.
   */
  async admit({ method, url = '', headers, socket }: ScrapeRequest): Promise<void> {
    const [, token] = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '') ?? [];
    const subresource = method === 'GET' ? subresources.get(url.split('?', 1)[0]!) : undefined;
    if (token === undefined || subresource === undefined)
      throw new ApiError(
        'Unauthorized',
        `the node agent requires a client certificate, or a bearer token for GET ${[...subresources.keys()].join(', ')}`,
      );
    const { refusal } = await this.#decide(token, subresource, socket.remoteAddress ?? '');
    if (refusal) throw refusal;
  }

  async #decide(token: string, subresource: Subresource, address: string): Promise<Decision> {
    const key = `${subresource} ${createHash('sha256').update(token).digest('base64')}`;
    const nowMs = this.#options.clock.monotonicMs();
    const [allowed, refused] = [this.#allowed.get(key), this.#refused.get(key)];
    const known = [allowed, refused].find((decision) => decision && nowMs < decision.untilMs);
    const shared = known ?? this.#reviews.get(key);
    if (shared) return shared;
    if (!allowed && !(this.#perAddress.take(address) && this.#perNode.take('')))
      throw new ApiError(
        'TooManyRequests',
        'too many unknown tokens were sent to this node; try again later',
        {
          retryAfterSeconds: 1,
        },
      );
    const review = this.#review(token, subresource)
      .then((refusal) => this.#remember(key, refusal))
      .finally(() => this.#reviews.delete(key));
    this.#reviews.set(key, review);
    return review;
  }

  #remember(key: string, refusal: ApiError | undefined): Decision {
    const untilMs = this.#options.clock.monotonicMs() + (refusal ? refusedForMs : allowedForMs);
    const decision = { refusal, untilMs };
    (refusal ? this.#refused : this.#allowed).set(key, decision);
    return decision;
  }

  /** Returns the reason to refuse the token, or undefined if it has the permission. */
  async #review(token: string, subresource: Subresource): Promise<ApiError | undefined> {
    const { node: name } = this.#options;
    const { authenticated, user = {} } = await this.#create<TokenStatus>('authentication', 'TokenReview', {
      token,
    });
    if (authenticated !== true) return new ApiError('Unauthorized', 'the bearer token is not valid');
    const { allowed } = await this.#create<{ allowed?: boolean }>('authorization', 'SubjectAccessReview', {
      user: user.username,
      groups: user.groups,
      resourceAttributes: { verb: 'get', group: '', version: 'v1', resource: 'nodes', subresource, name },
    });
    if (allowed === true) return undefined;
    return new ApiError(
      'Forbidden',
      `User ${JSON.stringify(user.username)} cannot get resource "nodes/${subresource}" of node ${name}; grant it with a ClusterRoleBinding`,
    );
  }

  async #create<Status>(group: string, kind: string, spec: object): Promise<Status> {
    const { client, logger } = this.#options;
    const apiVersion = `${group}.k8s.io/v1`;
    try {
      const review = await client.raw(`/apis/${apiVersion}/${kind.toLowerCase()}s`, {
        method: 'POST',
        body: { apiVersion, kind, spec },
        deadlineMs: reviewTimeoutMs,
      });
      return (review as { status: Status }).status;
    } catch (error) {
      // The caller is not authenticated yet, so the cause goes only to the log.
      logger.warn({ err: error }, `failed to create a ${kind} for a metrics request`);
      throw new ApiError('ServiceUnavailable', 'the node agent cannot check the token with the API server');
    }
  }
}
