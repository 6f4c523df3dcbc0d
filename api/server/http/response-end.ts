/**
 * Detects when a response has finished. For watches, logs and streams, this is long after the handler has
 * returned.
 */
import type { ApiRequest, ApiResponse } from './request.ts';

/**
 * Calls `listener` once: when the body has been sent, the stream has ended, or the client has disconnected.
 */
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
  // The request's abort signal fires at the end of every response, including successful ones, and not only
  // when the client disconnects.
  request.signal.addEventListener('abort', end);
  if (Buffer.isBuffer(body))
    response.onStreamEnd = () => {
      onStreamEnd?.();
      end();
    };
  // Wrap a streamed body to detect its end. Do not wrap the body of a watch, because the wrapper would add
  // overhead to every event. The abort signal alone detects the end of a watch.
  else if (messages !== 'lines') response.body = followedBy(body, end);
}

async function* followedBy(body: AsyncIterable<Buffer>, end: () => void): AsyncGenerator<Buffer> {
  try {
    yield* body;
  } finally {
    end();
  }
}
