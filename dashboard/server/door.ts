/** Who gets into the dashboard, and as whom. There are two: that of `gantry dashboard`, and that beside an API server. */
import type { IncomingMessage } from 'node:http';
import type { Viewer } from './viewer.ts';

export interface Door {
  /** Where its pages are, as browsers say it. Throws ApiError Forbidden for a request that is meant for somebody else. */
  originOf(request: IncomingMessage): string;
  /** Throws ApiError Unauthorized for what can be no key. */
  requireKey(key: string): void;
  /** Of a key that has passed `requireKey`. Rejects with ApiError Unauthorized when it is nobody's. */
  viewerOf(key: string): Promise<Admitted>;
}

export interface Admitted extends Viewer {
  /** The same for all requests with one key, and for no others. */
  id: string;
}

/** Empty when the request has none. */
export function keyOf({ headers }: Pick<IncomingMessage, 'headers'>): string {
  return /^Bearer (\S+)$/.exec(headers.authorization ?? '')?.[1] ?? '';
}
