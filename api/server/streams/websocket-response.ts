/**
 * Sends a streaming response, such as a watch or log, as WebSocket messages. Some clients, including Java's,
 * try WebSocket first for watches.
 */
import type { WebSocket } from 'ws';
import type { Clock } from '../../../lib/clock.ts';
import { agreedProtocol } from '../../meta/streams/stream-requests.ts';
import { closeCode } from './message-stream.ts';

/** How a response body is split into WebSocket messages: one per line, or one per chunk. */
export type MessageBoundary = 'lines' | 'chunks';

export interface ResponseFraming {
  /** The negotiated subprotocol, if the client offered any. */
  protocol: string | undefined;
  cut: MessageBoundary;
  isBase64: boolean;
}

/** How long the client has to accept a message or to complete the close handshake. */
const sendTimeoutMs = 60_000;
const base64Protocol = 'base64.binary.k8s.io';

/**
 * Negotiates the subprotocol from the Sec-WebSocket-Protocol header (`offered`). Throws ApiError BadRequest
 * if none is supported.
 */
export function negotiateFraming(offered: string | undefined, cut: MessageBoundary): ResponseFraming {
  if (offered === undefined || offered.trim() === '') return { protocol: undefined, cut, isBase64: false };
  // For a watch, accept whichever WebSocket subprotocol the client offers first. The choice does not matter,
  // because watch events are always sent as JSON text.
  if (cut === 'lines') return { protocol: offered.split(',')[0]?.trim(), cut, isBase64: false };
  const protocol = agreedProtocol(offered, ['binary.k8s.io', base64Protocol]);
  return { protocol, cut, isBase64: protocol === base64Protocol };
}

/**
 * Sends a response body as WebSocket messages, and ignores messages from the client. Resolves when everything
 * is sent or the client disconnects.
 */
export async function sendResponseMessages(
  client: WebSocket,
  body: AsyncIterable<Buffer>,
  { cut, isBase64, clock }: ResponseFraming & { clock: Clock },
): Promise<void> {
  client.on('error', () => {});
  client.resume();
  try {
    for await (const chunk of body) {
      for (const message of cut === 'lines' ? linesOf(chunk) : [chunk]) {
        if (client.readyState !== client.OPEN) return;
        const late = clock.after(sendTimeoutMs, () => client.terminate());
        await sent(client, isBase64 ? message.toString('base64') : message, cut === 'chunks' && !isBase64);
        late.cancel();
      }
    }
    client.close(closeCode.normal);
  } catch {
    client.close(
      closeCode.internalError,
      'the watch or log stream ended early because of an error; reconnect to continue',
    );
  }
  if (client.readyState === client.CLOSED) return;
  const late = clock.after(sendTimeoutMs, () => client.terminate());
  client.once('close', () => late.cancel());
}

const newline = 0x0a;

/** Splits a chunk of a watch response into lines. A chunk never contains a partial line. */
function* linesOf(chunk: Buffer): Generator<Buffer> {
  for (let start = 0; start < chunk.length;) {
    const end = chunk.indexOf(newline, start);
    yield chunk.subarray(start, end < 0 ? chunk.length : end);
    start = end < 0 ? chunk.length : end + 1;
  }
}

/** Sends a message. Resolves when it has been written to the socket or the connection has closed. */
function sent(client: WebSocket, message: Buffer | string, binary: boolean): Promise<void> {
  return new Promise((resolve) => client.send(message, { binary }, () => resolve()));
}
