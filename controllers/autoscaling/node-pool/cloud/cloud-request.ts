/** Sends requests to a cloud's API, and retries those that were throttled or got no response. */
import { readBody } from '../../../../api/meta/bounded-body.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { type OutboundRequest, sendOutbound } from '../../../../lib/outbound/request.ts';
import { poll } from '../../../../lib/poll.ts';
import { systemRandom } from '../../../../lib/random.ts';
import { CloudError, type CloudSettings } from './cloud-provider.ts';

const maxResponseBytes = 8 * 1024 * 1024;
const idleTimeoutMs = 30_000;
/** After this time, the pool reports the error and tries again with its own backoff. */
const retryForMs = 30_000;
/** Hetzner allows one more request each second, and EC2 two more launches. */
const firstPauseMs = 1000;

export interface CloudResponse {
  status: number;
  text: string;
}

export async function exchange(url: URL, request: OutboundRequest): Promise<CloudResponse> {
  try {
    const response = await sendOutbound(url, { ...request, idleTimeoutMs });
    return { status: response.statusCode ?? 0, text: String(await readBody(response, maxResponseBytes)) };
  } catch (error) {
    throw new CloudError('transient', '', `${url.host} could not be called: ${messageOf(error)}`);
  }
}

/** Repeats `attempt` with exponential backoff and jitter while it fails with a transient CloudError. */
export async function withRetries<T>(
  { clock, signal }: Pick<CloudSettings, 'clock' | 'signal'>,
  attempt: () => Promise<T>,
): Promise<T> {
  const check = async (isLast: boolean): Promise<{ value: T } | undefined> => {
    try {
      return { value: await attempt() };
    } catch (error) {
      if (isLast || !(error instanceof CloudError) || error.kind !== 'transient') throw error;
      return undefined;
    }
  };
  const intervalMs = (waitedMs: number): number => (firstPauseMs + waitedMs) * (1 + systemRandom.next() / 2);
  return (await poll(check, { clock, signal, intervalMs, timeoutMs: retryForMs }))!.value;
}

/** Collects the items of all pages. A page may be empty although more follow. */
export async function allPages<T, Cursor>(
  pageAt: (cursor: Cursor | undefined) => Promise<{ items: T[]; next: Cursor | undefined }>,
): Promise<T[]> {
  const all: T[] = [];
  const seen = new Set<Cursor>();
  for (let cursor: Cursor | undefined; ;) {
    const { items, next } = await pageAt(cursor);
    all.push(...items);
    if (next === undefined) return all;
    if (seen.has(next)) throw new CloudError('transient', '', 'the provider returned the same page twice');
    seen.add(next);
    cursor = next;
  }
}
