/**
 * Connects RxJS to the injected clock and to AbortSignals. Use `after` instead of the time operators of RxJS
 * (`timer`, `delay`, `timeout`): those run on the system clock, which tests cannot advance.
 */
import {
  catchError,
  concatMap,
  defer,
  dematerialize,
  from,
  fromEvent,
  lastValueFrom,
  materialize,
  Observable,
  type ObservableInput,
  type OperatorFunction,
  of,
  pipe,
  repeat,
  take,
} from 'rxjs';
import { type ApiError, hasReason, type Reason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';

export interface WatchContext {
  client: Client;
  clock: Clock;
  /** Aborting this signal ends the operation's streams and waits. */
  signal: AbortSignal;
}

/** Emits once, `delayMs` after subscription. Never emits if the delay is infinite. */
export function after(clock: Clock, delayMs: number): Observable<void> {
  return new Observable((subscriber) => {
    if (!Number.isFinite(delayMs)) return;
    const timer = clock.after(delayMs, () => {
      subscriber.next();
      subscriber.complete();
    });
    return () => timer.cancel();
  });
}

/** Emits once when the signal aborts, or immediately if it already has. */
export function aborted(signal: AbortSignal): Observable<unknown> {
  return defer(() => (signal.aborted ? of(undefined) : fromEvent(signal, 'abort').pipe(take(1))));
}

/**
 * Wraps a request in an Observable. The Observable starts a separate request for each subscriber, and aborts
 * that request when the subscriber unsubscribes.
 */
export function request<T>(start: (signal: AbortSignal) => ObservableInput<T>): Observable<T> {
  return new Observable((subscriber) => {
    const controller = new AbortController();
    subscriber.add(() => controller.abort());
    return from(start(controller.signal)).subscribe(subscriber);
  });
}

/** A list or watch failed with a transient error and will be retried. */
export interface Disconnected {
  type: 'disconnected';
  error: ApiError;
}

/**
 * Returns an RxJS operator that resubscribes to its source after a delay of `pauseMs`. It does so when the
 * source completes, or when the source fails with an error reason listed in `transient`.
 */
export function reconnect<T>(
  clock: Clock,
  pauseMs: number,
  transient: readonly Reason[],
): OperatorFunction<T, T | Disconnected> {
  return pipe(
    catchError((error: unknown) => {
      if (!hasReason(error, ...transient)) throw error;
      return of<Disconnected>({ type: 'disconnected', error });
    }),
    repeat({ delay: () => after(clock, pauseMs) }),
  );
}

/**
 * Calls `handle` for each value of the stream, one value at a time. If the stream fails, all values emitted
 * before the error are handled before the error is thrown.
 */
export async function forEachInOrder<T>(
  stream: Observable<T>,
  handle: (value: T) => Promise<void>,
): Promise<void> {
  const handled = stream.pipe(
    materialize(),
    concatMap(async (notification) => {
      if (notification.kind === 'N') await handle(notification.value);
      return notification;
    }),
    dematerialize(),
  );
  await lastValueFrom(handled, { defaultValue: undefined });
}
