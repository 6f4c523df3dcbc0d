/**
 * Waits until a predicate holds for one object, or for its absence. This is the variant without RxJS, for commands that must
 * start fast, such as `gantry delete`. The live views use ../watch/object-states.ts, which shares the list and watch below.
 */
import type { Resource } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { type Clock, sleep } from '../../lib/clock.ts';

export interface WaitOptions {
  clock: Clock;
  /** Infinity waits for ever. */
  timeoutMs: number;
  signal: AbortSignal;
  /** Who waits for what, for the error: `condition Ready of job/web`. */
  waitingFor: string;
}

/** `undefined` while the object does not exist. May throw (NotFound, not Gone: that means a stale version) to give up. */
export type Predicate<T> = (object: T | undefined) => boolean;

export interface WaitTarget<T extends KubeObject> {
  resource: Resource<T>;
  key: ObjectKey;
}

/** The pause between the end of a watch and the next list. */
export const relistMs = 250;

/** After these errors, a new list and watch can succeed. */
export const transientReasons = ['Expired', 'Gone', 'ServiceUnavailable', 'Timeout'] as const;

/** Resolves with what made `predicate` true. Throws ApiError Timeout. With a timeout of 0 it looks once. */
export async function waitForObject<T extends KubeObject>(
  client: Client,
  target: WaitTarget<T>,
  predicate: Predicate<T>,
  options: WaitOptions,
): Promise<T | undefined> {
  const { clock, timeoutMs, signal, waitingFor } = options;
  const deadline = new AbortController();
  const timer = Number.isFinite(timeoutMs) ? clock.after(timeoutMs, () => deadline.abort()) : undefined;
  const ended = AbortSignal.any([signal, deadline.signal]);
  try {
    do {
      try {
        // The deadline does not abort the list, so that a timeout of 0 checks the object once.
        for await (const object of listAndWatchObject(client, target, { list: signal, watch: ended }))
          if (predicate(object)) return object;
      } catch (error) {
        if (!ended.aborted && !hasReason(error, ...transientReasons)) throw error;
      }
      await sleep(clock, relistMs, ended);
    } while (!ended.aborted);
  } finally {
    timer?.cancel();
  }
  throw waitError(waitingFor, signal);
}

/** The error of a wait that timed out, or was interrupted if `signal` has aborted. */
export function waitError(waitingFor: string, signal: AbortSignal): ApiError {
  return new ApiError(
    'Timeout',
    signal.aborted ? `interrupted while waiting for ${waitingFor}` : `timed out waiting for ${waitingFor}`,
  );
}

/** Yields the current object, then each change until the watch ends. Yields `undefined` if the object does not exist. */
export async function* listAndWatchObject<T extends KubeObject>(
  client: Client,
  { resource, key }: WaitTarget<T>,
  signals: { list: AbortSignal; watch: AbortSignal },
): AsyncGenerator<T | undefined> {
  const selection = { namespace: key.namespace, fieldSelector: `metadata.name=${key.name}` };
  try {
    const { items, metadata } = await client.list(resource, { ...selection, signal: signals.list });
    yield items[0];
    const { resourceVersion } = metadata;
    for await (const event of client.watch(resource, {
      ...selection,
      resourceVersion,
      signal: signals.watch,
    }))
      if (event.type !== 'BOOKMARK') yield event.type === 'DELETED' ? undefined : event.object;
  } catch (error) {
    // The kind was deleted, and all its objects with it.
    if (hasReason(error, 'NotFound')) yield undefined;
    throw error;
  }
}
