/**
 * A moment of the past as a revision of the store. Revisions have no times of their own; the leases that nodes and
 * controllers renew every few seconds tell what time it was.
 */
import { Lease } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { parseMoment } from './moment.ts';

/** No store remembers its revisions for so long. */
const longestMs = 3_600_000;

/**
 * `1234` is a revision, all else a moment (moment.ts). What the store has forgotten is given as `@` and milliseconds since
 * 1970: by that, the server looks into the versions on record. Throws UsageError.
 */
export async function pastRevision(
  text: string,
  flag: string,
  context: { client: Client; clock: Clock },
): Promise<string> {
  if (/^\d+$/.test(text)) return text;
  const { client, clock } = context;
  const wantedMs = parseMoment(text, flag, clock.now());
  if (wantedMs > clock.now()) throw new UsageError(`${flag}: ${text} is still to come`);
  if (clock.now() - wantedMs > longestMs) return `@${Math.trunc(wantedMs)}`;
  const { metadata } = await client.list(Lease, { limit: 1 }).catch((error: unknown) => {
    if (!hasReason(error, 'Forbidden')) throw error;
    const message = `${flag} ${text}: you may not list the leases of all namespaces, which tell what time it was; give a revision instead, from 'gantry history'`;
    throw new ApiError('Forbidden', message, {}, error);
  });
  // Always: it was no later than wanted at `from`, and later at `to`.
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

/** Undefined: that revision is forgotten. */
async function timeAt(client: Client, revision: number): Promise<number | undefined> {
  try {
    const { items } = await client.list(Lease, {
      resourceVersion: String(revision),
      resourceVersionMatch: 'Exact',
    });
    return Math.max(0, ...items.map(({ spec }) => Date.parse(spec?.renewTime ?? '') || 0));
  } catch (error) {
    if (hasReason(error, 'Expired', 'Gone')) return undefined;
    throw error;
  }
}
