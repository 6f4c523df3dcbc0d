/** Reads a whole response body with a size limit, for responses that are expected to be small. */
import { readBounded } from '../../lib/read-all.ts';
import { ApiError } from './api-error.ts';

/** Returns the body. Throws ApiError RequestEntityTooLarge if it exceeds `maxBytes`. */
export async function readBody(answer: AsyncIterable<Buffer>, maxBytes: number): Promise<Buffer> {
  const message = `the response is larger than ${maxBytes} bytes`;
  return readBounded(answer, maxBytes, () => new ApiError('RequestEntityTooLarge', message));
}
