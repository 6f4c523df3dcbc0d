/**
 * The collections that open pages watch. Subscriptions to the same collection share one watch.
 *
 * Invariant: a viewer receives a collection only while the API server allows that viewer to list it.
 */
import { catchError, exhaustMap, map, Observable, ReplaySubject, Subscription } from 'rxjs';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import { after } from '../../../operations/watch/streams.ts';
import { typeOf } from '../../protocol/kinds.ts';
import type { AuthenticatedViewer } from '../authenticator.ts';
import { type Collection, type CollectionQuery, inNamespace, watchCollection } from './collection.ts';
import { type Limits, mebibyte, Quota } from './limits.ts';
import { ListPermissions } from './list-permissions.ts';

/** These collections are large, and the same for everyone who may list them, so viewers share them. */
const sharedTypes = ['tasks', 'nodes', 'jobs'];
/** An unused watch with a selector only has to outlast a re-sort. Tables and polls cost the API server more. */
const shortIdleMs = { selected: 2000, costly: 5 * 60_000 };

interface Watch {
  key: string;
  /** The viewer whose credentials and quota the watch uses. */
  viewer: AuthenticatedViewer;
  latest: ReplaySubject<Collection>;
  upstream: Subscription;
  subscribers: number;
  isListed?: boolean;
}

export class Collections {
  readonly #clock: Clock;
  readonly #permissions: ListPermissions;
  readonly #watches = new Map<string, Watch>();
  /** The watches without subscribers, oldest first. */
  readonly #idle = new Map<Watch, Subscription>();
  readonly #idleMs: number;
  readonly #count: Quota<Watch>;
  readonly #size: Quota<Watch>;

  constructor(clock: Clock, limits: Limits) {
    this.#clock = clock;
    this.#idleMs = limits.idleMs;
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
      .pipe(exhaustMap(() => this.#joinWidest(viewer, query).pipe(catchError(poll))));
  }

  close(): void {
    for (const watch of this.#watches.values()) this.#stop(watch);
  }

  /** Reads a namespace from the viewer's own watch of all namespaces, if there is one. That saves a list. */
  #joinWidest(viewer: AuthenticatedViewer, query: CollectionQuery): Observable<Collection> {
    const { namespace, ...everywhere } = query;
    const wider = this.#watches.get(watchKey(viewer, everywhere));
    if (!namespace || !wider?.isListed || wider.viewer.id !== viewer.id) return this.#join(viewer, query);
    return this.#join(viewer, everywhere).pipe(
      map((collection) => inNamespace(collection, namespace)),
      catchError(() => this.#join(viewer, query)),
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
    const watch: Watch = { key, viewer, latest, upstream: Subscription.EMPTY, subscribers: 0 };
    this.#count.hold(watch, 1);
    this.#watches.set(key, watch);
    const onSize = (bytes: number): void => this.#size.hold(watch, bytes / mebibyte);
    watch.upstream = watchCollection(viewer.client, query, { clock: this.#clock, onSize }).subscribe({
      next: (collection) => {
        watch.isListed = true;
        latest.next(collection);
      },
      error: (error: unknown) => {
        this.#stop(watch);
        latest.error(error);
      },
    });
    return watch;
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

  #stop(watch: Watch): void {
    this.#idle.get(watch)?.unsubscribe();
    this.#idle.delete(watch);
    this.#watches.delete(watch.key);
    watch.upstream.unsubscribe();
    this.#count.release(watch);
    this.#size.release(watch);
  }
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
    isPolled,
  ]);
}
