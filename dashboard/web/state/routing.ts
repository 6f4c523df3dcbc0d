/** Routing by URL fragment, such as `#/jobs/default/web?tab=logs`. */
import { fromEvent } from 'rxjs';
import { tryOrUndefined } from '../../../lib/errors.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import { useObserved } from '../data/observed.ts';
import { withQuery } from '../data/request.ts';

type Parameters = Record<string, string | undefined>;

export interface Route {
  path: string[];
  parameters: Parameters;
}

export function addressOf(...parts: string[]): string {
  return `#/${parts.map(encodeURIComponent).join('/')}`;
}

export function objectAddress({ type, namespace, name }: ObjectAddress, parameters: Parameters = {}): string {
  return withQuery(namespace ? addressOf(type, namespace, name) : addressOf(type, name), parameters);
}

/** Returns the current route, and renders the component again when it changes. */
export function useRoute(): Route {
  useObserved(() => fromEvent(window, 'hashchange'));
  const [, path = '', query] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  return {
    path: path.split('/').filter(Boolean).map(decoded),
    parameters: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** Replaces the route's parameters without adding an entry to the browser's history. */
export function replaceParameters(parameters: Parameters): void {
  history.replaceState(null, '', withQuery(location.hash.split('?')[0]!, parameters));
  dispatchEvent(new HashChangeEvent('hashchange'));
}

function decoded(segment: string): string {
  return tryOrUndefined(() => decodeURIComponent(segment)) ?? segment;
}
