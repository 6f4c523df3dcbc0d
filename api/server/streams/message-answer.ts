/**
 * An answer that comes bit by bit, a watch or a log, as messages of a WebSocket: some clients (Java's among them) watch
 * in no other way at first.
 */
import type { WebSocket } from 'ws';
import type { Clock } from '../../../lib/clock.ts';
import { agreedProtocol } from '../../meta/streams/stream-requests.ts';
import { closeCode } from './message-stream.ts';

/** What one message is: a line of the answer, or as much as there is. */
export type MessageCut = 'lines' | 'chunks';

export interface AnswerForm {
  /** Agreed with the client, if it named any. */
  protocol: string | undefined;
  cut: MessageCut;
  isBase64: boolean;
}

/** For a client to take a message, or the end. */
const patienceMs = 60_000;
const base64Protocol = 'base64.binary.k8s.io';

/** `offered`: the header Sec-WebSocket-Protocol. Throws ApiError BadRequest when it offers nothing that fits. */
export function answerForm(offered: string | undefined, cut: MessageCut): AnswerForm {
  if (offered === undefined || offered.trim() === '') return { protocol: undefined, cut, isBase64: false };
  // Lines are JSON, whatever is agreed on.
  if (cut === 'lines') return { protocol: offered.split(',')[0]?.trim(), cut, isBase64: false };
  const protocol = agreedProtocol(offered, ['binary.k8s.io', base64Protocol]);
  return { protocol, cut, isBase64: protocol === base64Protocol };
}

/** Resolves when all is sent, or nobody listens any more. Nothing that the client says is heard. */
export async function sendAnswer(
  client: WebSocket,
  body: AsyncIterable<Buffer>,
  { cut, isBase64, clock }: AnswerForm & { clock: Clock },
): Promise<void> {
  client.on('error', () => {});
  client.resume();
  try {
    for await (const chunk of body) {
      for (const message of cut === 'lines' ? linesOf(chunk) : [chunk]) {
        if (client.readyState !== client.OPEN) return;
        const late = clock.after(patienceMs, () => client.terminate());
        await sent(client, isBase64 ? message.toString('base64') : message, cut === 'chunks' && !isBase64);
        late.cancel();
      }
    }
    client.close(closeCode.normal);
  } catch {
    client.close(closeCode.internalError, 'the answer broke off');
  }
  if (client.readyState === client.CLOSED) return;
  const late = clock.after(patienceMs, () => client.terminate());
  client.once('close', () => late.cancel());
}

const newline = 0x0a;

/** Chunks of a watch end where a line does. */
function* linesOf(chunk: Buffer): Generator<Buffer> {
  for (let start = 0; start < chunk.length; ) {
    const end = chunk.indexOf(newline, start);
    yield chunk.subarray(start, end < 0 ? chunk.length : end);
    start = end < 0 ? chunk.length : end + 1;
  }
}

/** Resolves when the kernel has it, or nobody reads. */
function sent(client: WebSocket, message: Buffer | string, binary: boolean): Promise<void> {
  return new Promise((resolve) => client.send(message, { binary }, () => resolve()));
}
