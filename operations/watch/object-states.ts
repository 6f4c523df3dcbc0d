/** Streams the states of one object, and implements `gantry wait` on top of that stream. */
import { connect, filter, forkJoin, map, merge, type Observable, take } from 'rxjs';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import {
  listAndWatchObject,
  type Predicate,
  relistMs,
  transientReasons,
  type WaitTarget,
  waitError,
} from '../objects/object-wait.ts';
import { aborted, after, type Disconnected, reconnect, request, type WatchContext } from './streams.ts';

export interface ObjectState<T> {
  type: 'state';
  /** The watched object, or undefined while it does not exist. */
  object: T | undefined;
}

/** Emits the object's current state, then each change. Never completes. */
export function objectStates<T extends KubeObject>(
  { client, clock }: Omit<WatchContext, 'signal'>,
  target: WaitTarget<T>,
): Observable<ObjectState<T> | Disconnected> {
  return request((signal) => listAndWatchObject(client, target, { list: signal, watch: signal })).pipe(
    map((object): ObjectState<T> => ({ type: 'state', object })),
    reconnect(clock, relistMs, transientReasons),
  );
}

/**
 * Emits the first state that satisfies `predicate`. Fails with ApiError Timeout on timeout or when the signal
 * aborts.
 */
export function firstMatch<T extends KubeObject>(
  context: WatchContext,
  target: WaitTarget<T>,
  { predicate, timeoutMs, waitingFor }: { predicate: Predicate<T>; timeoutMs: number; waitingFor: string },
): Observable<T | undefined> {
  const { clock, signal } = context;
  return objectStates(context, target).pipe(
    connect((states) => {
      const matches = states.pipe(
        filter((state) => state.type === 'state'),
        map(({ object }) => object),
        filter(predicate),
      );
      // Let the timeout fire only after the object has been read at least once. A timeout of 0 then still
      // checks the object.
      const deadline = forkJoin([states.pipe(take(1)), after(clock, timeoutMs)]);
      const failure = merge(deadline, aborted(signal)).pipe(
        map(() => {
          throw waitError(waitingFor, signal);
        }),
      );
      return merge(matches, failure);
    }),
    take(1),
  );
}
