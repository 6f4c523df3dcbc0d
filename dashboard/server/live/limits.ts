/** The limits that keep one tenant from exhausting the dashboard server, which all users share. */
import { getHeapStatistics } from 'node:v8';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import { TokenBuckets } from '../../../lib/token-buckets.ts';
import type { AuthenticatedViewer } from '../authenticator.ts';

type Identity = Pick<AuthenticatedViewer, 'id' | 'userName'>;
type Scope = 'login' | 'user' | 'server';

export interface Limit extends Partial<Record<Scope, number>> {
  unit: string;
}

export const mebibyte = 2 ** 20;
const heapShare = (parts: number): number =>
  Math.floor(getHeapStatistics().heap_size_limit / mebibyte / parts);

export const defaultLimits = {
  // A page needs up to 100 watches. A login has 256 connections, and its permission checks need some of them.
  watches: { unit: 'watches', login: 200, user: 1000, server: 5000 },
  // Sizes are measured as JSON. Parsed objects take more memory, so the limits are a small part of the heap.
  objects: { unit: 'MiB of watched objects', user: heapShare(12), server: heapShare(4) },
  results: { unit: 'MiB of page content', user: 32, server: 256 },
  /** Applies to subscriptions and, separately, to permission checks. */
  rate: { burst: 2000, refillMs: 10 },
  /** How long an unused watch of a whole collection stays open, unless its quota is needed. */
  idleMs: 60 * 60_000,
};

export type Limits = typeof defaultLimits;

/** The service accounts of a namespace count as one user, because the namespace's editors can create more. */
export function tenantOf({ id, userName = id }: Identity): string {
  return /^system:serviceaccount:[^:]+:/.exec(userName)?.[0] ?? userName;
}

/** Returns a function that counts one request, and throws ApiError TooManyRequests above the tenant's rate. */
export function rateLimiter(clock: Clock, rate: Limits['rate']): (viewer: Identity) => void {
  const buckets = new TokenBuckets({ clock, ...rate });
  return (viewer) => {
    if (!buckets.take(tenantOf(viewer)))
      throw new ApiError(
        'TooManyRequests',
        `your dashboard tabs start more than ${1000 / rate.refillMs} queries per second; close some of them`,
      );
  };
}

/** Tracks how much of one resource its holders, such as watches, use in each scope. */
export class Quota<Holder extends { viewer: Identity }> {
  readonly #limit: Limit;
  readonly #reclaim: (isInScope: (holder: Holder) => boolean) => boolean;
  readonly #held = new Map<Holder, number>();
  readonly #used = new Map<string, number>();

  /** `reclaim` releases one unneeded holder in a full scope, and returns false if there is none. */
  constructor(limit: Limit, reclaim = (_isInScope: (holder: Holder) => boolean): boolean => false) {
    this.#limit = limit;
    this.#reclaim = reclaim;
  }

  /** Sets the holder's amount. Throws ApiError TooManyRequests if it does not fit. */
  hold(holder: Holder, amount: number): void {
    const growth = amount - (this.#held.get(holder) ?? 0);
    for (const scope of scopes) {
      const key = scopeKey(scope, holder.viewer);
      const max = this.#limit[scope] ?? Number.POSITIVE_INFINITY;
      while ((this.#used.get(key) ?? 0) + growth > max)
        if (!this.#reclaim((other) => other !== holder && scopeKey(scope, other.viewer) === key))
          throw new ApiError(
            'TooManyRequests',
            `the dashboard has reached its limit of ${max} ${this.#limit.unit} per ${scope}; close some tabs, or choose one namespace`,
          );
    }
    this.#add(holder.viewer, growth);
    this.#held.set(holder, amount);
  }

  release(holder: Holder): void {
    this.#add(holder.viewer, -(this.#held.get(holder) ?? 0));
    this.#held.delete(holder);
  }

  #add(viewer: Identity, amount: number): void {
    for (const scope of scopes) {
      const key = scopeKey(scope, viewer);
      const used = (this.#used.get(key) ?? 0) + amount;
      if (used === 0) this.#used.delete(key);
      else this.#used.set(key, used);
    }
  }
}

const scopes: readonly Scope[] = ['login', 'user', 'server'];

function scopeKey(scope: Scope, viewer: Identity): string {
  if (scope === 'server') return scope;
  return `${scope} ${scope === 'user' ? tenantOf(viewer) : viewer.id}`;
}
