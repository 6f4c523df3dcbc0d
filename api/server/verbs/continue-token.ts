/**
 * The continue token of a paginated list. It holds the revision of the first page and the last key returned,
 * and is opaque to clients.
 */
import { ApiError } from '../../meta/api-error.ts';
import type { Revision } from '../../store/store.ts';

export interface Continuation {
  /**
   * The store revision at which the next page of the list is read. 0 means the current revision. The server
   * uses 0 when the revision of the first page has expired.
   */
  revision: Revision;
  /** The key of the last object returned. */
  after: string;
  /** The number of objects after that key, if known. It saves counting them again for each page. */
  remaining?: number | undefined;
}

export function encodeContinue({ revision, after, remaining }: Continuation): string {
  return Buffer.from(JSON.stringify({ v: 'meta.k8s.io/v1', rv: revision, start: after, remaining })).toString(
    'base64url',
  );
}

/** Decodes a continue token. Throws ApiError BadRequest if it is malformed. */
export function decodeContinue(token: string): Continuation {
  try {
    const { v, rv, start, remaining } = JSON.parse(Buffer.from(token, 'base64url').toString()) as Record<
      string,
      unknown
    >;
    if (v === 'meta.k8s.io/v1' && Number.isSafeInteger(rv) && typeof start === 'string')
      return {
        revision: rv as number,
        after: start,
        remaining: Number.isSafeInteger(remaining) ? (remaining as number) : undefined,
      };
  } catch {
    // The token could not be decoded; the BadRequest error below reports that.
  }
  throw new ApiError(
    'BadRequest',
    'continue key is not valid: pass the continue token from the previous page without modifying it',
  );
}
