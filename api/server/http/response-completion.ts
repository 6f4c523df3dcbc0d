/**
 * Detects when a response has finished. For watches, logs and streams, this is long after the handler has
 * returned.
 */
import type { ApiRequest, ApiResponse } from './request.ts';

/** Calls `listener` once: when the body has been sent, the stream has ended, or the client has disconnected. */
export function onResponseEnd(request: ApiRequest, response: ApiResponse, listener: () => void): void {
  const { body, stream, messages, onStreamEnd } = response;
  if ((Buffer.isBuffer(body) && !stream) || request.signal.aborted) {
    listener();
    return;
  }
  let hasEnded = false;
  const end = (): void => {
    if (hasEnded) return;
    hasEnded = true;
    request.signal.removeEventListener('abort', end);
    listener();
  };
  // This one listener detects both a client disconnect and a normal finish, because the HTTP layer aborts
  // `request.signal` at the end of every response.
  request.signal.addEventListener('abort', end);
  if (Buffer.isBuffer(body))
    response.onStreamEnd = () => {
      onStreamEnd?.();
      end();
    };
  // Wrap a streamed body, so that `listener` is called as soon as the body ends. Watches (`messages ===
  // 'lines'`) are not wrapped, because the wrapper would slow down every event. For them, the 'abort' event
  // handler above calls `listener`.
  else if (messages !== 'lines') response.body = followedBy(body, end);
}

async function* followedBy(body: AsyncIterable<Buffer>, end: () => void): AsyncGenerator<Buffer> {
  try {
    yield* body;
  } finally {
    end();
  }
}
