/**
 * Sends input to and reads output from a process in a task's container. Shared by `exec`, `attach` and `cp`.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { channel, chunkBytes, encodeSize, exitCodeOf } from '../../api/meta/streams/stream-channels.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import type { Terminal } from '../../lib/terminal/terminal.ts';
import type { CommandContext } from '../command.ts';
import { failureText } from '../output/failure.ts';

export interface StreamOptions {
  container?: string;
  stdin?: boolean;
  tty?: boolean;
}

/** Connects the user's terminal to the stream, returns the command's exit code, and closes the stream. */
export async function runInTerminal(
  { terminal, io }: CommandContext,
  stream: ChannelSocket,
  { tty, input }: { tty: boolean; input: AsyncIterable<Buffer> | undefined },
): Promise<number> {
  const restore = tty ? enterRawMode(terminal, stream) : () => {};
  // Do not await `sendInput`, because reading from the terminal may never finish.
  if (input)
    sendInput(stream, input).catch((error: unknown) => {
      io.err(`error: cannot read standard input: ${failureText(error)}\n`);
      stream.close();
    });
  return readOutput(stream, terminal.write).finally(() => {
    restore();
    stream.close();
  });
}

/** Passes each chunk of output to `take`, and returns the command's exit code. */
export async function readOutput(
  stream: ChannelSocket,
  take: (from: 'stdout' | 'stderr', bytes: Buffer) => Promise<void>,
): Promise<number> {
  let exitCode: number | undefined;
  for await (const { channel: number, payload } of stream.frames()) {
    if (number === channel.stdout) await take('stdout', payload);
    else if (number === channel.stderr) await take('stderr', payload);
    else if (number === channel.status) exitCode = exitCodeOf(payload);
  }
  if (exitCode !== undefined) return exitCode;
  throw new ApiError('ServiceUnavailable', 'the connection to the task was lost');
}

/** Sends all of `input`, then closes the stdin channel. Stops early if the stream closes. */
export async function sendInput(stream: ChannelSocket, input: AsyncIterable<Buffer>): Promise<void> {
  for await (const bytes of input) {
    for (let at = 0; at < bytes.length; at += chunkBytes)
      await stream.send(channel.stdin, bytes.subarray(at, at + chunkBytes));
    if (stream.gone.aborted) return;
  }
  await stream.closeChannel(channel.stdin);
}

/**
 * Puts the terminal in raw mode and forwards size changes to the task. Returns a function that restores the
 * terminal.
 */
function enterRawMode(terminal: Terminal, stream: ChannelSocket): () => void {
  const sendSize = (): void => void stream.sendFrame(encodeSize(terminal.size()));
  const stopSendingSize = terminal.onResize(sendSize);
  terminal.setRaw(true);
  sendSize();
  return () => {
    stopSendingSize();
    terminal.setRaw(false);
  };
}
