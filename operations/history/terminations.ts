/** Counts the task terminations in the journal by cause. */
import type { JournalEntry } from '../../api/kinds/history/journal-entry.ts';

export interface TerminationCount {
  group: string;
  cause: string;
  tasks: number;
}

/** Sorts the result with the most frequent cause first. */
export async function countTerminations(
  entries: AsyncIterable<JournalEntry>,
  groupOf: (entry: JournalEntry) => string,
): Promise<TerminationCount[]> {
  const counts = new Map<string, TerminationCount>();
  for await (const entry of entries) {
    if (entry.what !== 'Ended') continue;
    const [group, cause] = [groupOf(entry), entry.cause ?? 'Unknown'];
    const key = `${group} ${cause}`;
    counts.set(key, { group, cause, tasks: (counts.get(key)?.tasks ?? 0) + 1 });
  }
  return [...counts.values()].sort(
    (left, right) => right.tasks - left.tasks || left.cause.localeCompare(right.cause),
  );
}
