/** One-line summaries of who changed an object and what changed, as history, timeline and undo show them. */
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { changeLine, changesBetween } from '../objects/object-changes.ts';
import type { Edit } from './recorded-versions.ts';

const changesShown = 3;

/** Gantry's own parts. */
export const clusterItself = 'the cluster';

export interface Editor {
  time?: string | undefined;
  by: string;
}

/** `jane, apply`. */
export function authorOf({ time, user, manager = '' }: Edit): Editor {
  const by = user.startsWith('system:gantry-') ? [clusterItself] : [user, commandOf(manager)];
  return { time, by: by.filter((name) => name !== '').join(', ') };
}

/** gantry and kubectl are one manager to the server, so that they can take turns: `apply`, `patch`. */
export function commandOf(manager: string): string {
  return manager.replace(/^kubectl-(client-side-)?/, '');
}

export function changeText(before: AnyObject | undefined, after: AnyObject | undefined): string {
  if (!after) return 'deleted';
  if (!before) return 'created';
  const changes = changesBetween(before, after);
  const more = changes.length > changesShown ? [`and ${changes.length - changesShown} more`] : [];
  return [...changes.slice(0, changesShown).map((change) => changeLine(change)), ...more].join(', ');
}
