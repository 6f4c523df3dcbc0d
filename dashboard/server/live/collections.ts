/**
 * The collections that open pages watch. Subscriptions to the same collection share one watch.
 *
 * Invariant: a viewer receives a collection only while the API server allows that viewer to list it.
 */

import {
  catchError,
  concatWith,
  EMPTY,
  exhaustMap,
  map,
  Observable,
  of,
  ReplaySubject,
  Subscription,
  switchMap,
  takeWhile,
} from 'rxjs';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { parseLabelSelector } from '../../../api/meta/label-selector.ts';
import type { Clock } from '../../../lib/clock.ts';
import { after, request } from '../../../operations/watch/streams.ts';
import { typeOf } from '../../protocol/kinds.ts';
import type { AuthenticatedViewer } from '../authenticator.ts';
import { type Collection, type CollectionQuery, narrowed, watchCollection } from './collection.ts';
import { ControllersWatch } from './controllers-status.ts';
import { largestNamespace } from './largest-namespace.ts';
import { type Limits, mebibyte, Quota, tenantOf } from './limits.ts';
import { ListPermissions } from './list-permissions.ts';

/** These collections are large, and the same for everyone who may list them, so viewers share them. */
const sharedTypes = ['tasks', 'nodes', 'jobs'];
/** Shorter idle timeouts. A watch with a selector need only survive a re-sort; tables and polls are costly to keep. */
const shortIdleMs = { selected: 2000, costly: 5 * 60_000 };
const maxOmittedNamespaces = 10;
/** How long a watch leaves out namespaces before it tries the whole collection again. */
const omissionMs = 10 * 60_000;

interface Watch {
  key: string;
  /** The current query, which may leave out namespaces. */
  query: CollectionQuery;
  bytes: number;
  /** The viewer whose credentials and quota the watch uses. */
  viewer: AuthenticatedViewer;
  latest: ReplaySubject<Collection>;
  upstream: Subscription;
  subscribers: number;
  isListed?: boolean;
}

export class Collections {
  readonly controllers: ControllersWatch;
  readonly #clock: Clock;
  readonly #permissions: ListPermissions;
  readonly #watches = new Map<string, Watch>();
  /** The watches without subscribers, oldest first. */
  readonly #idle = new Map<Watch, Subscription>();
  readonly #idleMs: number;
  readonly #maxUserBytes: number;
  readonly #count: Quota<Watch>;
  readonly #size: Quota<Watch>;

  constructor(clock: Clock, limits: Limits) {
    this.controllers = new ControllersWatch(clock);
    this.#clock = clock;
    this.#idleMs = limits.idleMs;
    this.#maxUserBytes = limits.objects.user * mebibyte;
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
    // Fall back to polling if the watch is forbidden, because a role may allow `list` but not `watch`.
    const poll = (error: unknown): Observable<Collection> => {
      if (!hasReason(error, 'Forbidden')) throw error;
      return this.#join(viewer, { ...query, isPolled: true });
    };
    return this.#permissions
      .checks(viewer, query)
      .pipe(exhaustMap(() => this.#joinWidest(viewer, query).pipe(catchError(poll))));
  }

  /** Stops the watches of a login. Also stops the user's idle watches, which may use the user's earlier tokens. */
  logOut({ id, userName }: AuthenticatedViewer): void {
    for (const watch of [...this.#watches.values()])
      if (watch.viewer.id === id || (watch.viewer.userName === userName && watch.subscribers === 0))
        this.#fail(watch, new ApiError('Unauthorized', 'the user has logged out'));
  }

  close(): void {
    for (const watch of this.#watches.values()) this.#stop(watch);
  }

  /** Subscribes to a query. To save a list request, filters the viewer's watch of all namespaces if that exists. */
  #joinWidest(viewer: AuthenticatedViewer, query: CollectionQuery): Observable<Collection> {
    const { namespace, labelSelector = '', ...everywhere } = query;
    const wider = this.#watches.get(watchKey(viewer, everywhere));
    if (!namespace || !wider?.isListed || wider.viewer.id !== viewer.id) return this.#join(viewer, query);
    const labels = parseLabelSelector(labelSelector);
    return this.#join(viewer, everywhere).pipe(
      takeWhile(({ omitted }) => !omitted.includes(namespace)),
      map((collection) => narrowed(collection, namespace, labels)),
      catchError(() => EMPTY),
      concatWith(this.#join(viewer, query)),
    );
  }

  #join(viewer: AuthenticatedViewer, query: CollectionQuery): Observable<Collection> {
    return new Observable((subscriber) => {
      const watch = this.#watchFor(viewer, query);
      watch.subscribers++;
      this.#idle.get(watch)?.unsubscribe();
      this.#idle.delete(watch);
      subscriber.add(() => this.#leave(watch, this.#idleMsOf(query)));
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
    const key = watchKey(viewer, query);
    const known = this.#watches.get(key);
    if (known) return known;
    const latest = new ReplaySubject<Collection>(1);
    const watch: Watch = {
      key,
      query,
      bytes: 0,
      viewer,
      latest,
      upstream: Subscription.EMPTY,
      subscribers: 0,
    };
    this.#count.hold(watch, 1);
    this.#watches.set(key, watch);
    this.#start(watch, of([]));
    return watch;
  }

  /** Starts or restarts a watch, once `omissions` has emitted the namespaces to leave out. */
  #start(watch: Watch, omissions: Observable<readonly string[]>): void {
    watch.upstream.unsubscribe();
    watch.bytes = 0;
    this.#size.release(watch);
    const onSize = (bytes: number): void => this.#resize(watch, bytes);
    const watchWithout = (omitted: readonly string[]): Observable<Collection> => {
      watch.query = { ...watch.query, omitted };
      return watchCollection(watch.viewer.client, watch.query, { clock: this.#clock, onSize });
    };
    watch.upstream = omissions.pipe(switchMap(watchWithout)).subscribe({
      next: (collection) => {
        watch.isListed = true;
        watch.latest.next(collection);
      },
      error: (error: unknown) => this.#fail(watch, error),
    });
  }

  /**
   * Records a watch's size. If the user's quota is full, drops a namespace from the user's largest watch. One large
   * namespace could otherwise break the pages of everyone who may list all namespaces.
   */
  #resize(watch: Watch, bytes: number): void {
    watch.bytes = bytes;
    try {
      this.#size.hold(watch, bytes / mebibyte);
    } catch (error) {
      const own = [...this.#watches.values()].filter(
        ({ viewer }) => tenantOf(viewer) === tenantOf(watch.viewer),
      );
      const isUserFull = own.reduce((sum, other) => sum + other.bytes, 0) > this.#maxUserBytes;
      const largest = own.reduce((most, other) => (other.bytes > most.bytes ? other : most), watch);
      if (!isUserFull || !canOmitNamespace(largest.query)) throw error;
      this.#omitLargestNamespace(largest);
      // Abort this watch's old read, which has just been replaced. No subscriber receives the error.
      if (largest === watch) throw error;
      this.#resize(watch, bytes);
    }
  }

  #omitLargestNamespace(watch: Watch): void {
    const { viewer, query } = watch;
    const largest = request((signal) => largestNamespace(viewer.client, query, signal));
    this.#start(watch, largest.pipe(map((name) => (query.omitted ?? []).concat(name ?? []))));
    const tryWhole = (): void => (watch.subscribers > 0 ? this.#start(watch, of([])) : this.#stop(watch));
    watch.upstream.add(after(this.#clock, omissionMs).subscribe(tryWhole));
  }

  #idleMsOf({ resource, labelSelector, fieldSelector, asTable, isPolled }: CollectionQuery): number {
    if (labelSelector || fieldSelector) return shortIdleMs.selected;
    return asTable || isPolled || !resource.verbs.includes('watch') ? shortIdleMs.costly : this.#idleMs;
  }

  #leave(watch: Watch, keepMs: number): void {
    if (--watch.subscribers > 0 || this.#watches.get(watch.key) !== watch) return;
    this.#idle.set(
      watch,
      after(this.#clock, keepMs).subscribe(() => this.#stop(watch)),
    );
  }

  #fail(watch: Watch, error: unknown): void {
    this.#stop(watch);
    watch.latest.error(error);
  }

  #stop(watch: Watch): void {
    this.#idle.get(watch)?.unsubscribe();
    this.#idle.delete(watch);
    this.#watches.delete(watch.key);
    watch.upstream.unsubscribe();
    this.#count.release(watch);
    this.#size.release(watch);
  }
}

/** A page with a field selector, such as a node's page, shows totals and so needs the objects of all namespaces. */
function canOmitNamespace({ resource, namespace, fieldSelector, omitted = [] }: CollectionQuery): boolean {
  return resource.namespaced && !namespace && !fieldSelector && omitted.length < maxOmittedNamespaces;
}

function watchKey(viewer: AuthenticatedViewer, query: CollectionQuery): string {
  const { resource, namespace, labelSelector, fieldSelector, asTable = false, isPolled } = query;
  const type = typeOf(resource);
  const owner = sharedTypes.includes(type) || viewer.id;
  return JSON.stringify([
    owner,
    type,
    resource.version,
    namespace,
    labelSelector,
    fieldSelector,
    asTable,
    query.metadataOnly,
    isPolled,
  ]);
}
