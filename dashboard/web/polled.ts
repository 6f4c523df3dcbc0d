/**
 * What the server answers, asked again and again while somebody looks. Watches would be quicker, but a browser has
 * six connections for all pages of a site.
 */
import { useEffect, useState } from 'preact/hooks';
import type { ObjectList } from '../../api/meta/object-meta.ts';
import { systemClock, type Timer } from '../../lib/clock.ts';
import { ask } from './ask.ts';

export interface Polled<T> {
  /** The last answer; it stays while later ones fail. */
  data?: T;
  error?: string;
}

export interface PollOptions {
  everyMs?: number;
}

/** A long answer is asked for less often: making it costs the cluster as much as it is long. */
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
      // It may be one that was given to another viewer, but for the first.
      const again = { 'cache-control': `max-age=${Math.floor(pauseMs / 1000) - 1}` };
      const given = await ask(path, tag === null ? {} : { headers: { ...again, 'if-none-match': tag } });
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
          // Nothing is drawn again for what stays as it is.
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
  /** Names of those that are shown, at any depth, beside the name of an object. Without them, all come. */
  properties?: readonly string[];
}

const ofEveryList = ['items', 'metadata', 'uid', 'name', 'namespace', 'continue', 'remainingItemCount'];

/** The first 500, as nobody reads more than that, unless the query has another limit; 0 is none. */
export function usePolledList<T>(
  path: string,
  query: Record<string, string> = {},
  { properties, ...options }: ListOptions = {},
): Polled<ObjectList<T>> {
  const parameters = new URLSearchParams({ limit: '500', ...query });
  if (properties) parameters.set('properties', [...ofEveryList, ...properties].join());
  return usePolled<ObjectList<T>>(`${path}?${parameters}`, options);
}
