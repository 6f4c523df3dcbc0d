/** One-line summaries of who changed an object and what changed, as history, timeline and undo show them. */
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { changeLine, changesBetween } from '../objects/object-changes.ts';
import type { Edit } from './recorded-versions.ts';

const changesShown = 3;

/** The author shown for changes made by Gantry's own components. */
export const clusterItself = 'the cluster';

export interface Editor {
  time?: string | undefined;
  by: string;
}

/** Returns the time and author of a change. The author is the user and the command, such as `jane, apply`. */
export function authorOf({ time, user, manager = '' }: Omit<Edit, 'revision'>): Editor {
  const by = user.startsWith('system:gantry-') ? [clusterItself] : [user, commandOf(manager)];
  return { time, by: by.filter((name) => name !== '').join(', ') };
}

/**
 * Converts a field manager name to the name of the command that made the change. For example, `kubectl-patch`
 * becomes `patch`. The gantry CLI uses the same field manager names as kubectl, so the prefix does not tell
 * which tool was used.
 */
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
