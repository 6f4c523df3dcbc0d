/** Reads a whole response body with a size limit, for responses that are expected to be small. */
import { ApiError } from './api-error.ts';

/** Returns the body. Throws ApiError RequestEntityTooLarge if it exceeds `maxBytes`. */
export async function readBody(answer: AsyncIterable<Buffer>, maxBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of answer) {
    bytes += chunk.length;
    if (bytes > maxBytes)
      throw new ApiError('RequestEntityTooLarge', `the response is larger than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
