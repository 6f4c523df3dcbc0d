/**
 * Converts a past time to a store revision. Revisions have no timestamps. However, nodes and controllers
 * renew their Leases every few seconds. The Lease renewal times stored at a revision therefore show when that
 * revision was written.
 */

import { nodeLeaseNamespace, systemNamespace } from '../../api/kinds/names.ts';
import { Lease } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { parsePastTime } from './parse-time.ts';

/** An upper bound on how long any store retains old revisions. */
const longestMs = 3_600_000;

/**
 * Converts a flag value to a store revision. The value is either a revision number, which is returned
 * unchanged, or a time. Throws UsageError if the time is invalid or in the future.
 *
 * For a time whose revisions may already be compacted, returns `@<Unix milliseconds>` instead. Given that
 * form, the API server reads from its long-term object history.
 */
export async function pastRevision(
  text: string,
  flag: string,
  context: { client: Client; clock: Clock },
): Promise<string> {
  if (/^\d+$/.test(text)) return text;
  const { client, clock } = context;
  const wantedMs = parsePastTime(text, flag, clock.now());
  if (wantedMs > clock.now()) throw new UsageError(`${flag}: ${text} is in the future`);
  if (clock.now() - wantedMs > longestMs) return `@${Math.trunc(wantedMs)}`;
  const { metadata } = await client.list(Lease, { limit: 1 }).catch((error: unknown) => {
    if (!hasReason(error, 'Forbidden')) throw error;
    const message = `${flag} ${text}: converting a time to a revision requires permission to list leases in all namespaces; specify a revision from 'gantry history' instead`;
    throw new ApiError('Forbidden', message, {}, error);
  });
  // Use a binary search to find the store revision that was current at the requested time. Invariant:
  // revision `from` was written no later than that time, and revision `to` was written later.
  let [from, to, isKnown] = [0, Number(metadata.resourceVersion), false];
  while (to - from > 1) {
    const middle = Math.floor((from + to) / 2);
    const thenMs = await timeAt(client, middle);
    if (thenMs !== undefined && thenMs > wantedMs) to = middle;
    else [from, isKnown] = [middle, thenMs !== undefined];
  }
  if (isKnown) return String(from);
  return `@${Math.trunc(wantedMs)}`;
}

/**
 * Estimates when a store revision was written. Leases are renewed frequently, so the function lists them as
 * of that revision and returns the latest renewal time. Returns undefined if the revision has been compacted.
 */
async function timeAt(client: Client, revision: number): Promise<number | undefined> {
  try {
    const { items } = await client.list(Lease, {
      resourceVersion: String(revision),
      resourceVersionMatch: 'Exact',
    });
    // Trust only the system's Leases, because users can set any renewTime on the Leases in their own namespaces.
    const trusted = items.filter(
      ({ metadata: { namespace } }) => namespace === nodeLeaseNamespace || namespace === systemNamespace,
    );
    return Math.max(0, ...trusted.map(({ spec }) => Date.parse(spec?.renewTime ?? '') || 0));
  } catch (error) {
    if (hasReason(error, 'Expired', 'Gone')) return undefined;
    throw error;
  }
}
