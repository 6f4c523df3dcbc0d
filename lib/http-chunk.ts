/** Keeps the boundaries of a streamed HTTP response, for clients that take each chunk for one message. */
import type { ServerResponse } from 'node:http';

/** Writes `bytes` as exactly one chunk of the response. */
export function writeAsChunk(response: ServerResponse, bytes: Buffer): void {
  // Node.js merges the writes of one tick into one chunk, unless the socket is already corked.
  response.socket?.cork();
  response.write(bytes);
  response.socket?.uncork();
}
