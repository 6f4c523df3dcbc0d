/**
 * React hooks that poll the server while the browser tab is visible. Watches would show changes sooner, but
 * each watch needs a connection. A browser allows only six connections per site, across all tabs.
 */
import { useEffect, useState } from 'preact/hooks';
import type { ObjectList } from '../../api/meta/object-meta.ts';
import { systemClock, type Timer } from '../../lib/clock.ts';
import { authenticatedRequest } from './authenticated-request.ts';

export interface Polled<T> {
  /** The last successful response. It is kept when later requests fail. */
  data?: T;
  error?: string;
}

export interface PollOptions {
  everyMs?: number;
}

/**
 * The maximum average rate of polled data, in characters per millisecond. Large responses put more load on
 * the cluster, so they are polled less often. For example, a response of 100,000 characters is followed by a
 * pause of 10 seconds.
 */
const mostCharactersPerMs = 10;
const longestPauseMs = 60_000;

export function usePolled<T>(path: string, { everyMs = 3000 }: PollOptions = {}): Polled<T> {
  const [state, setState] = useState<Polled<T> & { path?: string }>({});
  useEffect(() => {
    let timer: Timer | undefined;
    let isOver = false;
    let tag: string | null = null;
    let pauseMs = everyMs;
    const answer = async (): Promise<Polled<T>> => {
      // When polling again, allow the server to respond from its cache, which all dashboard users share. The
      // first request does not accept a cached response.
      const again = { 'cache-control': `max-age=${Math.floor(pauseMs / 1000) - 1}` };
      const given = await authenticatedRequest(
        path,
        tag === null ? {} : { headers: { ...again, 'if-none-match': tag } },
      );
      if (given.status === 304) return {};
      const text = await given.text();
      const data = JSON.parse(text) as T;
      pauseMs = Math.min(longestPauseMs, Math.max(everyMs, text.length / mostCharactersPerMs));
      tag = given.headers.get('etag');
      return { data };
    };
    const turn = async (): Promise<void> => {
      if (document.visibilityState === 'visible') {
        const next = await answer().catch((error: Error): Polled<T> => ({ error: error.message }));
        if (isOver) return;
        setState((before) => {
          const known = before.path === path ? before : {};
          // Keep the previous state object if nothing changed, to avoid a render.
          return next.data || known.error !== next.error ? { data: known.data, ...next, path } : before;
        });
      }
      timer = systemClock.after(pauseMs, turn);
    };
    void turn();
    return () => {
      isOver = true;
      timer?.cancel();
    };
  }, [path, everyMs]);
  return state.path === path ? state : {};
}

interface ListOptions extends PollOptions {
  /**
   * The names of the properties that the server should include in the response. A name matches at any depth
   * of an object. Each object's name is always included. Defaults to all properties.
   */
  properties?: readonly string[];
}

const ofEveryList = ['items', 'metadata', 'uid', 'name', 'namespace', 'continue', 'remainingItemCount'];

/** Polls a list. Returns the first 500 items unless the query sets another `limit`; 0 means no limit. */
export function usePolledList<T>(
  path: string,
  query: Record<string, string> = {},
  { properties, ...options }: ListOptions = {},
): Polled<ObjectList<T>> {
  const parameters = new URLSearchParams({ limit: '500', ...query });
  if (properties) parameters.set('properties', [...ofEveryList, ...properties].join());
  return usePolled<ObjectList<T>>(`${path}?${parameters}`, options);
}
