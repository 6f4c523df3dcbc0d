/**
 * Decides which issuer and default audiences new service account tokens get, and which ones this server accepts.
 *
 * Invariant: every running API server accepts the tokens of every other, also while they are upgraded or
 * reconfigured one at a time. Each server therefore registers its settings, and accepts those of the others.
 */
import type { Clock } from '../../../lib/clock.ts';

/** The issuer and audience of a cluster that sets none, as with kubeadm. */
export const defaultIssuer = 'https://kubernetes.default.svc.cluster.local';
/** The issuer and audience of earlier releases, whose servers accept no other. */
const earlierName = 'gantry';
/** How long tokens keep the earlier name after the last earlier server was seen. Its upgrade may yet roll back. */
const rollbackMs = 5 * 60_000;

export interface TokenSettings {
  /** The accepted issuers. The first one is the `iss` claim of new tokens. */
  issuers: readonly string[];
  /** The audiences that identify the API server. A token for which no audience is requested gets all of them. */
  audiences: readonly string[];
  /** The public URL of the key set, if verifiers do not fetch it from the API server. */
  jwksUri?: string | undefined;
}

export class TokenIdentity {
  readonly settings: TokenSettings;
  readonly #clock: Clock;
  #issuers = new Set<unknown>();
  #audiences = new Set<unknown>();
  #earlierUntilMs = Number.NEGATIVE_INFINITY;

  constructor(
    clock: Clock,
    settings: TokenSettings = { issuers: [defaultIssuer], audiences: [defaultIssuer] },
  ) {
    this.#clock = clock;
    this.settings = settings;
    this.observe([]);
  }

  /** Takes note of the settings of all running API servers. A server of an earlier release has none. */
  observe(servers: readonly { tokens?: TokenSettings }[]): void {
    if (servers.some(({ tokens }) => !tokens)) this.#earlierUntilMs = this.#clock.monotonicMs() + rollbackMs;
    const all = [this.settings, ...servers.flatMap(({ tokens }) => tokens ?? [])];
    this.#issuers = new Set([earlierName, defaultIssuer, ...all.flatMap(({ issuers }) => issuers)]);
    this.#audiences = new Set([earlierName, defaultIssuer, ...all.flatMap(({ audiences }) => audiences)]);
  }

  get shared(): { issuers: unknown[]; audiences: unknown[]; earlierMs: number } {
    const earlierMs = Math.max(0, this.#earlierUntilMs - this.#clock.monotonicMs());
    return { issuers: [...this.#issuers], audiences: [...this.#audiences], earlierMs };
  }

  /** Takes over what another process of this API server has observed. */
  adopt({ issuers, audiences, earlierMs }: TokenIdentity['shared']): void {
    [this.#issuers, this.#audiences] = [new Set(issuers), new Set(audiences)];
    this.#earlierUntilMs = this.#clock.monotonicMs() + earlierMs;
  }

  /** The issuer and the default audiences of a token that is issued now. */
  get current(): { issuer: string; audiences: readonly string[] } {
    if (this.#clock.monotonicMs() < this.#earlierUntilMs)
      return { issuer: earlierName, audiences: [earlierName] };
    return { issuer: this.settings.issuers[0]!, audiences: this.settings.audiences };
  }

  acceptsIssuer(issuer: unknown): boolean {
    return this.#issuers.has(issuer);
  }

  isApiAudience(audience: unknown): boolean {
    return this.#audiences.has(audience);
  }

  /**
   * Returns whether a token with the given `aud` claim is valid for `wanted`, or by default for the API server. The
   * earlier name stands for every audience of the API server, in tokens and in TokenReviews.
   */
  isFor(audiences: readonly unknown[], wanted = earlierName): boolean {
    if (wanted === earlierName) return audiences.some((audience) => this.isApiAudience(audience));
    return audiences.includes(wanted) || (audiences.includes(earlierName) && this.isApiAudience(wanted));
  }
}

export const maxAudienceLength = 255;
export const audiencesRule = `must be a list of at most 10 names, with at most ${maxAudienceLength} characters in each and 1000 in all`;

/** Checks `audiencesRule`, which keeps a token short enough for an Authorization header. */
export function isAudiences(value: unknown): value is string[] {
  return (
    Array.isArray(value) &&
    value.length <= 10 &&
    value.every(
      (each) => typeof each === 'string' && each.length <= maxAudienceLength && /^[\x21-\x7e]+$/.test(each),
    ) &&
    value.join('').length <= 1000
  );
}
