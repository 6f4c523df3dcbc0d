/**
 * The collections that open pages watch. Subscriptions to the same collection share one watch.
 *
 * Invariant: a viewer receives a collection only while the API server allows that viewer to list it.
 */
import { catchError, exhaustMap, Observable, ReplaySubject, Subscription } from 'rxjs';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { Clock, Timer } from '../../../lib/clock.ts';
import { typeOf } from '../../protocol/kinds.ts';
import type { AuthenticatedViewer } from '../authenticator.ts';
import { type Collection, type CollectionQuery, watchCollection } from './collection.ts';
import { type Limits, mebibyte, Quota } from './limits.ts';
import { ListPermissions } from './list-permissions.ts';

/** These collections are large, and the same for everyone who may list them, so viewers share them. */
const sharedTypes = ['tasks', 'nodes', 'jobs'];
/** How long an unused watch stays open for the next page. With a selector, it only has to outlast a re-sort. */
const idleMs = { whole: 5 * 60_000, selected: 2000 };

interface Watch {
  key: string;
  /** The viewer whose credentials and quota the watch uses. */
  viewer: AuthenticatedViewer;
  latest: ReplaySubject<Collection>;
  upstream: Subscription;
  subscribers: number;
}

export class Collections {
  readonly #clock: Clock;
  readonly #permissions: ListPermissions;
  readonly #watches = new Map<string, Watch>();
  /** The watches without subscribers, oldest first. */
  readonly #idle = new Map<Watch, Timer>();
  readonly #count: Quota<Watch>;
  readonly #size: Quota<Watch>;

  constructor(clock: Clock, limits: Limits) {
    this.#clock = clock;
    this.#permissions = new ListPermissions(clock, limits.rate);
    const stopIdle = (isInScope: (watch: Watch) => boolean): boolean => {
      const oldest = [...this.#idle.keys()].find(isInScope);
      if (oldest) this.#stop(oldest);
      return oldest !== undefined;
    };
    this.#count = new Quota(limits.watches, stopIdle);
    this.#size = new Quota(limits.objects, stopIdle);
  }

  watch(viewer: AuthenticatedViewer, asked: CollectionQuery): Observable<Collection> {
    const query = asked.resource.namespaced ? asked : { ...asked, namespace: undefined };
    // A role may allow `list` but not `watch`.
    const poll = (error: unknown): Observable<Collection> => {
      if (!hasReason(error, 'Forbidden')) throw error;
      return this.#join(viewer, { ...query, isPolled: true });
    };
    return this.#permissions
      .checks(viewer, query)
      .pipe(exhaustMap(() => this.#join(viewer, query).pipe(catchError(poll))));
  }

  close(): void {
    for (const watch of this.#watches.values()) this.#stop(watch);
  }

  #join(viewer: AuthenticatedViewer, query: CollectionQuery): Observable<Collection> {
    return new Observable((subscriber) => {
      const watch = this.#watchFor(viewer, query);
      watch.subscribers++;
      this.#idle.get(watch)?.cancel();
      this.#idle.delete(watch);
      subscriber.add(() =>
        this.#leave(watch, query.labelSelector || query.fieldSelector ? idleMs.selected : idleMs.whole),
      );
      const takeOver = (error: unknown): Observable<Collection> => {
        if (
          watch.viewer.id === viewer.id ||
          !hasReason(error, 'Unauthorized', 'Forbidden', 'TooManyRequests')
        )
          throw error;
        return this.#join(viewer, query);
      };
      return watch.latest.pipe(catchError(takeOver)).subscribe(subscriber);
    });
  }

  #watchFor(viewer: AuthenticatedViewer, query: CollectionQuery): Watch {
    const { resource, namespace, labelSelector, fieldSelector, asTable = false } = query;
    const type = typeOf(resource);
    const key = JSON.stringify([
      sharedTypes.includes(type) || viewer.id,
      type,
      resource.version,
      namespace,
      labelSelector,
      fieldSelector,
      asTable,
      query.isPolled,
    ]);
    const known = this.#watches.get(key);
    if (known) return known;
    const latest = new ReplaySubject<Collection>(1);
    const watch: Watch = { key, viewer, latest, upstream: Subscription.EMPTY, subscribers: 0 };
    this.#count.hold(watch, 1);
    this.#watches.set(key, watch);
    const onSize = (bytes: number): void => this.#size.hold(watch, bytes / mebibyte);
    watch.upstream = watchCollection(viewer.client, query, { clock: this.#clock, onSize }).subscribe({
      next: (collection) => latest.next(collection),
      error: (error: unknown) => {
        this.#stop(watch);
        latest.error(error);
      },
    });
    return watch;
  }

  #leave(watch: Watch, keepMs: number): void {
    if (--watch.subscribers > 0 || this.#watches.get(watch.key) !== watch) return;
    this.#idle.set(
      watch,
      this.#clock.after(keepMs, () => this.#stop(watch)),
    );
  }

  #stop(watch: Watch): void {
    this.#idle.get(watch)?.cancel();
    this.#idle.delete(watch);
    this.#watches.delete(watch.key);
    watch.upstream.unsubscribe();
    this.#count.release(watch);
    this.#size.release(watch);
  }
}
