/**
 * Exposes informers as RxJS Observables, for live views in a terminal or dashboard. This is a separate entry
 * point, `gantry/rx`, because rxjs is slow to load. Observables have no backpressure and terminate on the
 * first error, so use a controller for reconciliation.
 *
 *   import { listOf } from 'gantry/rx';
 */
import { map, Observable } from 'rxjs';
import type { KubeObject } from '../api/meta/object-meta.ts';
import type { Change, Informer } from './informer.ts';

/** Emits an `added` change for each cached object, and then every later change. Never completes. */
export function changesOf<T extends KubeObject>(informer: Informer<T>): Observable<Change<T>> {
  return new Observable((subscriber) => informer.onChange((change) => subscriber.next(change)));
}

/** Emits the full list of objects after every change. Throttle it with `auditTime` before rendering. */
export function listOf<T extends KubeObject>(informer: Informer<T>): Observable<T[]> {
  return changesOf(informer).pipe(map(() => informer.cache.list()));
}
