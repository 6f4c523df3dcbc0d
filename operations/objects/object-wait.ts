/**
 * Waits until a predicate is true for one object. The predicate can also test that the object does not exist.
 * It receives every state of the object, so a caller can also follow the object with it.
 *
 * This module does not use RxJS, so that commands such as `gantry delete` start fast.
 */
import type { Resource } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { type Clock, sleep } from '../../lib/clock.ts';

export interface WaitOptions {
  clock: Clock;
  /** Defaults to no limit. */
  timeoutMs?: number;
  signal: AbortSignal;
  /** Describes the awaited state in the timeout error, such as `condition Ready of job/web`. */
  waitingFor?: string;
  /** Called when a request has failed and will be retried. */
  onRetry?(error: ApiError): void;
}

/**
 * The condition to wait for. It receives the object, or `undefined` while the object does not exist. It may
 * throw to stop the wait. It must not throw ApiError Gone, because the wait treats that error as a stale
 * resourceVersion and retries.
 */
export type Predicate<T> = (object: T | undefined) => boolean;

export interface WaitTarget<T extends KubeObject> {
  resource: Resource<T>;
  /** If the key has a UID, another object with the same name counts as absent. */
  key: ObjectKey & { uid?: string | undefined };
}

/** The delay after a watch ends, before the object is listed and watched again. */
const relistMs = 250;

/** The error reasons after which the wait continues with a new list and watch. */
export const transientReasons = ['Expired', 'Gone', 'ServiceUnavailable', 'Timeout'] as const;

/**
 * Waits until `predicate` is true for the object, and returns the object. Throws ApiError Timeout if the
 * timeout expires first. With a timeout of 0, the predicate is checked once.
 */
export async function waitForObject<T extends KubeObject>(
  client: Client,
  target: WaitTarget<T>,
  predicate: Predicate<T>,
  options: WaitOptions,
): Promise<T | undefined> {
  const { clock, timeoutMs = Infinity, signal, waitingFor = target.key.name, onRetry } = options;
  const deadline = new AbortController();
  const timer = Number.isFinite(timeoutMs) ? clock.after(timeoutMs, () => deadline.abort()) : undefined;
  const ended = AbortSignal.any([signal, deadline.signal]);
  // The deadline does not abort the first list request, so that a timeout of 0 still checks the object once.
  let list = signal;
  try {
    do {
      try {
        for await (const object of listAndWatchObject(client, target, { list, watch: ended }))
          if (predicate(object)) return object;
      } catch (error) {
        if (signal.aborted) break;
        if (hasReason(error, ...transientReasons)) onRetry?.(error);
        else if (!ended.aborted || error instanceof ApiError) throw error;
      }
      list = ended;
      await sleep(clock, relistMs, ended);
    } while (!ended.aborted);
  } finally {
    timer?.cancel();
  }
  throw waitError(waitingFor, signal);
}

/** Returns the error for a wait that timed out, or that was interrupted by `signal`. */
export function waitError(waitingFor: string, signal: AbortSignal): ApiError {
  return new ApiError(
    'Timeout',
    signal.aborted ? `interrupted while waiting for ${waitingFor}` : `timed out waiting for ${waitingFor}`,
  );
}

/** Yields the current object, then each change until the watch ends. Yields `undefined` while it does not exist. */
async function* listAndWatchObject<T extends KubeObject>(
  client: Client,
  { resource, key }: WaitTarget<T>,
  signals: { list: AbortSignal; watch: AbortSignal },
): AsyncGenerator<T | undefined> {
  const selection = { namespace: key.namespace, fieldSelector: `metadata.name=${key.name}` };
  const own = (object: T | undefined): T | undefined =>
    key.uid === undefined || object?.metadata.uid === key.uid ? object : undefined;
  try {
    const { items, metadata } = await client.list(resource, { ...selection, signal: signals.list });
    yield own(items[0]);
    const { resourceVersion } = metadata;
    for await (const event of client.watch(resource, {
      ...selection,
      resourceVersion,
      signal: signals.watch,
    }))
      if (event.type !== 'BOOKMARK') yield event.type === 'DELETED' ? undefined : own(event.object);
  } catch (error) {
    // NotFound means that the kind itself was deleted, along with all of its objects.
    if (hasReason(error, 'NotFound')) yield undefined;
    throw error;
  }
}
