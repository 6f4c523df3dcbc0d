/** What happened in the cluster, as its journal has it. */
import type { JournalEntry } from '../../api/kinds/history/journal-entry.ts';
import type { Client } from '../../client/client.ts';
import { withQuery } from '../../client/resource-path.ts';
import { lines } from '../../lib/terminal/lines.ts';

export interface JournalQuery {
  /** Milliseconds since 1970. */
  from: number;
  to?: number;
  /** Absent: all, for those who may. */
  namespace?: string;
  kind?: string;
  name?: string;
  job?: string;
  node?: string;
  /** `Job/web`: it, and its tasks. */
  about?: string;
  /** Only what is not everyday. */
  notable?: boolean;
}

/** In the order it was written down. */
export async function* journalOf(
  client: Pick<Client, 'stream'>,
  query: JournalQuery,
  signal?: AbortSignal,
): AsyncGenerator<JournalEntry> {
  for await (const line of lines(client.stream(withQuery('/journal', { ...query }), signal))) {
    // Its last line may be a part of one.
    if (signal?.aborted) return;
    if (line !== '') yield JSON.parse(line) as JournalEntry;
  }
}
