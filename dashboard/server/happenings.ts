/** What happened in the last day, as data for the dashboard. */
import { type Happening, isNotable, type JournalEntry } from '../../api/kinds/history/journal-entry.ts';
import { changesOf, selectionOf, wordsOf } from '../../cli/history/timeline.ts';
import type { Session } from '../../cli/session.ts';
import { journalOf } from '../../operations/history/journal.ts';

const mostHappenings = 1000;

/** Of one object, or of all: then without what becomes of each task, unless it went wrong. */
export async function happeningsOf(
  session: Session,
  { target, namespace, from }: { target: string | undefined; namespace: string | undefined; from: number },
  signal: AbortSignal,
): Promise<Happening[]> {
  const { isCluster, fits, about } = await selectionOf(target === undefined ? [] : [target], session);
  const scope = isCluster || namespace === undefined ? {} : { namespace };
  const narrow = target === undefined ? { notable: true } : about === undefined ? {} : { about };
  const entries: JournalEntry[] = [];
  for await (const entry of journalOf(session.client, { from, ...scope, ...narrow }, signal)) {
    if (fits(entry) && (target !== undefined || isNotable(entry))) entries.push(entry);
  }
  entries.sort((left, right) => left.time.localeCompare(right.time));
  const shown = entries.slice(-mostHappenings);
  const changes = await changesOf(shown, session);
  return shown.map((entry) => {
    const { time, kind, name, what, user, isWarning, uid, node, containers } = entry;
    return {
      time,
      kind,
      name,
      what,
      details: changes.get(entry) ?? wordsOf(entry),
      ...(entry.namespace === undefined ? {} : { namespace: entry.namespace }),
      ...(user === undefined ? {} : { user }),
      ...(isWarning ? { isWarning } : {}),
      ...(what === 'Ended' && uid && node && containers?.length ? { ended: { uid, node, containers } } : {}),
    };
  });
}
