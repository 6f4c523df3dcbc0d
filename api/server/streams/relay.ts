/**
 * Relays messages between a client's stream and a node agent's stream without inspecting them.
 *
 * Invariant: memory use is bounded, because a slow reader pauses the other side. When one side closes, the
 * other is closed with the same code and reason.
 */
import type { Clock } from '../../../lib/clock.ts';
import { closeCode, type MessageStream } from './message-stream.ts';

/**
 * Backpressure thresholds: reading pauses when the unsent bytes exceed the high mark, and resumes at the low
 * mark.
 */
const highWaterBytes = 1024 * 1024;
const lowWaterBytes = 256 * 1024;
/** How long a peer has to complete the close handshake before its stream is terminated. */
const closeTimeoutMs = 5000;

export interface RelayOptions {
  clock: Clock;
  /** The stream is closed after this long without a message in either direction. */
  idleMs: number;
}

/**
 * Relays messages between a client's stream and a node agent's stream until both have closed. Both streams
 * must be paused when this function is called.
 */
export async function relay(
  client: MessageStream,
  agent: MessageStream,
  { clock, idleMs }: RelayOptions,
): Promise<void> {
  const end = (): void => {
    const word = {
      code: closeCode.goingAway,
      reason: 'the API server closed the stream because it was idle for longer than --max-stream-idle',
      clock,
      timeoutMs: closeTimeoutMs,
    };
    for (const side of [client, agent]) passClose(side, word);
  };
  let idle = clock.after(idleMs, end);
  const onMessage = (): void => {
    idle.cancel();
    idle = clock.after(idleMs, end);
  };
  const closed = [closedWith(client), closedWith(agent)];
  // If the client's connection breaks, terminate the stream to the node agent immediately. A graceful close
  // could stall, because the agent may not be reading from the stream.
  client.listen({ message() {}, closed: (code) => void (code === closeCode.broken && agent.terminate()) });
  forward(client, agent, { clock, onMessage, timeoutMs: closeTimeoutMs });
  // A command may exit long before the client has read all of its output. After the agent's stream closes,
  // give the client the long idle timeout to finish reading, instead of the short close timeout.
  forward(agent, client, { clock, onMessage, timeoutMs: idleMs });
  await Promise.all(closed);
  idle.cancel();
}

function forward(
  from: MessageStream,
  to: MessageStream,
  { clock, onMessage, timeoutMs }: { clock: Clock; onMessage: () => void; timeoutMs: number },
): void {
  let unsentBytes = 0;
  from.listen({
    message(data) {
      onMessage();
      const { length } = data;
      unsentBytes += length;
      if (unsentBytes > highWaterBytes) from.pause();
      to.send(data, () => {
        unsentBytes -= length;
        if (unsentBytes <= lowWaterBytes) from.resume();
      });
    },
    closed: (code, reason) => passClose(to, { code, reason, clock, timeoutMs }),
  });
  from.resume();
}

function passClose(
  to: MessageStream,
  { code, reason, clock, timeoutMs }: { code: number; reason: string; clock: Clock; timeoutMs: number },
): void {
  if (code === closeCode.broken)
    to.close(closeCode.internalError, 'the connection between the client and the node agent was lost');
  else if (code === closeCode.none) to.close();
  else to.close(code, reason);
  // Resume reading from the stream that is being closed, so that unread messages do not block its close
  // handshake.
  to.resume();
  const closeTimer = clock.after(timeoutMs, () => to.terminate());
  if (to.isClosed) closeTimer.cancel();
  else to.listen({ message() {}, closed: () => closeTimer.cancel() });
}

function closedWith(stream: MessageStream): Promise<void> {
  if (stream.isClosed) return Promise.resolve();
  return new Promise((resolve) => stream.listen({ message() {}, closed: () => resolve() }));
}
