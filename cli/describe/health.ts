/** Adds an object's health to its description. */
import { causeText, type Health, isWorking } from '../../api/meta/health.ts';
import { type Entry, line, timestampWithAge } from './outline.ts';

/** Inserts the health and its cause below the object's name and namespace, unless the object is working. */
export function withHealth(entries: Entry[], health: Health | undefined, nowMs: number): Entry[] {
  if (!health || isWorking(health)) return entries;
  const since = timestampWithAge(health.since, nowMs);
  return entries.toSpliced(
    entries[1]?.key === 'Namespace' ? 2 : 1,
    0,
    ...line('Health', since ? `${health.state} since ${since}` : health.state),
    ...line('Cause', causeText(health)),
  );
}
