/** Fetches data that has no watch: metrics, and results that the server computes, such as a diagnosis. */
import { useLayoutEffect, useState } from 'preact/hooks';
import {
  BehaviorSubject,
  concat,
  defer,
  distinctUntilChanged,
  filter,
  finalize,
  from,
  ignoreElements,
  interval,
  merge,
  NEVER,
  Observable,
  tap,
  throttle,
  timer,
} from 'rxjs';
import { authenticatedRequest } from './authenticated-request.ts';
import { recoveries } from './connection.ts';
import { type Loadable, useObserved } from './observed.ts';

interface FetchOptions {
  /** Fetches again whenever this changes. Pass something from a watched object, such as its resourceVersion. */
  version?: unknown;
  /** Also fetches at this interval while the tab is visible. */
  everyMs?: number;
  /** The minimum time between a response and the next request. */
  pauseMs?: number;
}

export function useFetched<T>(
  path: string,
  { version, everyMs, pauseMs = 500 }: FetchOptions = {},
): Loadable<T> {
  const [versions] = useState(() => new BehaviorSubject(version));
  useLayoutEffect(() => versions.next(version), [version]);
  const responses = (): Observable<Loadable<T>> =>
    new Observable((subscriber) => {
      const ticks = everyMs === undefined ? NEVER : interval(everyMs).pipe(filter(() => !document.hidden));
      const request = response<T>(path).pipe(
        tap((result) => subscriber.next(result)),
        ignoreElements(),
      );
      return merge(versions.pipe(distinctUntilChanged()), recoveries, ticks)
        .pipe(throttle(() => concat(request, timer(pauseMs)), { leading: true, trailing: true }))
        .subscribe();
    });
  return useObserved(responses, path) ?? {};
}

function response<T>(path: string): Observable<Loadable<T>> {
  return defer(() => {
    const leaving = new AbortController();
    const result = fetchJson<T>(path, { signal: leaving.signal }).then(
      (data) => ({ data }),
      (error: Error) => ({ error }),
    );
    return from(result).pipe(finalize(() => leaving.abort()));
  });
}

export async function fetchJson<T>(path: string, request?: RequestInit): Promise<T> {
  return (await authenticatedRequest(path, request)).json();
}
