/**
 * Connects a WebSocket stream to a running command: forwards stdin and output, then sends the exit status.
 */
import type { Readable } from 'node:stream';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import {
  channel,
  chunkBytes,
  decodeSize,
  exitStatus,
  type Frame,
} from '../../api/meta/streams/stream-channels.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { aborted } from '../../lib/linked-abort.ts';
import { whenWritable } from '../../lib/sockets.ts';
import type { Command } from '../runtime/command.ts';

/** The output streams that the client requested. */
export interface RequestedOutput {
  stdout: boolean;
  stderr: boolean;
}

/**
 * Serves an exec session until both the command and the stream end. If the client disconnects, the command is
 * killed.
 */
export async function serveExec(
  socket: ChannelSocket,
  command: Command,
  wanted: RequestedOutput,
): Promise<void> {
  const input = readInput(socket, command).catch(async (error: unknown) => {
    const { reason, message } = asApiError(error);
    socket.close(reason === 'BadRequest' ? 'protocolError' : 'internalError', message);
  });
  const killed = aborted(socket.gone).then(() => command.kill());
  await Promise.all([
    sendOutput(socket, channel.stdout, wanted.stdout ? command.stdout : drained(command.stdout)),
    sendOutput(socket, channel.stderr, wanted.stderr ? command.stderr : drained(command.stderr)),
  ]);
  const { exitCode, why } = await command.exited;
  await socket.send(channel.status, Buffer.from(JSON.stringify(exitStatus(exitCode, why))));
  socket.finish();
  await Promise.all([input, killed]);
}

async function sendOutput(
  socket: ChannelSocket,
  number: number,
  output: Readable | undefined,
): Promise<void> {
  if (!output) return;
  try {
    for await (const chunk of output as AsyncIterable<Buffer>)
      for (let at = 0; at < chunk.length; at += chunkBytes)
        await socket.send(number, chunk.subarray(at, at + chunkBytes));
  } catch {
    // The output stream was destroyed because the client disconnected.
  }
}

function drained(output: Readable): undefined {
  output.resume();
  return undefined;
}

/** Forwards the client's frames to the command. Throws ApiError BadRequest for an invalid frame. */
async function readInput(socket: ChannelSocket, command: Command): Promise<void> {
  for await (const frame of socket.frames()) await takeFrame(frame, command, socket.gone);
  command.stdin?.end();
}

async function takeFrame(
  { channel: number, payload }: Frame,
  command: Command,
  gone: AbortSignal,
): Promise<void> {
  const { stdin } = command;
  switch (number) {
    case channel.stdin:
      if (stdin && !stdin.write(payload)) await whenWritable(stdin, gone);
      return;
    case channel.resize:
      return command.resize(decodeSize(payload));
    case channel.close:
      if (payload[0] === channel.stdin) stdin?.end();
      return;
    default:
      throw new ApiError('BadRequest', `unexpected frame from the client on channel ${number}`);
  }
}
