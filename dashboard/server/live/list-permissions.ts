/**
 * Checks that a viewer may still list a collection. The API server authorizes a watch only when it starts, so
 * this repeats a list request for one object, with the viewer's own credentials.
 */
import { concat, defer, ignoreElements, type Observable, repeat, shareReplay } from 'rxjs';
import type { Clock } from '../../../lib/clock.ts';
import { after, request } from '../../../operations/watch/streams.ts';
import { typeOf } from '../../protocol/kinds.ts';
import type { AuthenticatedViewer } from '../authenticator.ts';
import type { CollectionQuery } from './collection.ts';
import { type Limits, rateLimiter } from './limits.ts';

/** How long a revoked permission can stay in effect. */
export const recheckMs = 25_000;
const maxChecks = 10_000;

interface Check {
  /** Emits when the check succeeds. Only a success is cached. The request is aborted if all subscribers leave. */
  passed: Observable<void>;
  untilMs: number;
}

export class ListPermissions {
  readonly #clock: Clock;
  /** The checks that have not expired, oldest first. A viewer's subscriptions share them. */
  readonly #checks = new Map<string, Check>();
  readonly #admit: (viewer: AuthenticatedViewer) => void;

  constructor(clock: Clock, rate: Limits['rate']) {
    this.#admit = rateLimiter(clock, rate);
    this.#clock = clock;
  }

  /** Emits after each successful check, and fails with the API server's error. */
  checks(viewer: AuthenticatedViewer, query: CollectionQuery): Observable<void> {
    return defer(() => {
      const { passed, untilMs } = this.#current(viewer, query);
      const expiry = defer(() => after(this.#clock, Math.max(0, untilMs - this.#clock.monotonicMs())));
      return concat(passed, expiry.pipe(ignoreElements()));
    }).pipe(repeat());
  }

  #current(viewer: AuthenticatedViewer, { resource, namespace, fieldSelector }: CollectionQuery): Check {
    const nowMs = this.#clock.monotonicMs();
    for (const [old, { untilMs }] of this.#checks) {
      if (untilMs > nowMs && this.#checks.size < maxChecks) break;
      this.#checks.delete(old);
    }
    // Omit the label selector. Permissions do not depend on it, and the API server would have to search for a match.
    const scope = { namespace, fieldSelector };
    const key = JSON.stringify([viewer.id, typeOf(resource), scope]);
    const known = this.#checks.get(key);
    if (known) return known;
    const passed = request(async (signal) => {
      this.#admit(viewer);
      await viewer.client.list(resource, { ...scope, limit: 1, signal });
    }).pipe(shareReplay({ bufferSize: 1, refCount: true }));
    const check = { passed, untilMs: nowMs + recheckMs };
    this.#checks.set(key, check);
    return check;
  }
}
