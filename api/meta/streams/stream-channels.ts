/**
 * The wire format of streams to a running task, which is the Kubernetes protocol `v5.channel.k8s.io`. Each
 * frame is a binary WebSocket message, and its first byte is the channel number. The CLI, the API server and
 * the node agent all use this format. The API server forwards frames without parsing them. Pure functions.
 */

import { tryParseJson } from '../../../lib/json.ts';
import type { TerminalSize } from '../../../lib/terminal/terminal.ts';
import { ApiError } from '../api-error.ts';

/**
 * The supported protocols, most preferred first. v4 has no `close` channel, so stdin can only be closed by
 * ending the stream.
 */
export const streamProtocols = ['v5.channel.k8s.io', 'v4.channel.k8s.io'] as const;

export const channel = {
  stdin: 0,
  stdout: 1,
  stderr: 2,
  /** Carries the command's exit status as a JSON Status, in the last frame of the stream. */
  status: 3,
  resize: 4,
  /**
   * A frame on this channel announces that the sender will write no more data to another channel. The frame's
   * payload is the number of that other channel.
   */
  close: 255,
} as const;

/**
 * The channel numbers of a port-forward stream. On each channel, the client and the server both start by
 * sending the port number. That first frame holds the number as two little-endian bytes.
 */
export const portChannel = { data: 0, error: 1 } as const;

/** The maximum size of a message. Senders split data into much smaller chunks. */
export const maxFrameBytes = 1024 * 1024;
export const chunkBytes = 64 * 1024;

/**
 * The WebSocket options for both the client and the server. By default, the WebSocket library drops a
 * connection 30 seconds after it is asked to close it. These options disable that timeout, because a slow
 * reader may need longer to receive the remaining data.
 */
export const socketOptions = {
  maxPayload: maxFrameBytes,
  perMessageDeflate: false,
  closeTimeout: 2 ** 31 - 1,
} as const;

export interface Frame {
  channel: number;
  payload: Buffer;
}

export function encodeFrame(number: number, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(payload.length + 1);
  frame[0] = number;
  frame.set(payload, 1);
  return frame;
}

/**
 * Splits a WebSocket message into channel and payload. Throws ApiError BadRequest for a text or empty
 * message.
 */
export function decodeFrame(message: Buffer, isBinary: boolean): Frame {
  if (!isBinary) throw new ApiError('BadRequest', 'streams accept only binary messages');
  const number = message[0];
  if (number === undefined)
    throw new ApiError(
      'BadRequest',
      'received an empty WebSocket message; each message must start with a byte that identifies its channel',
    );
  return { channel: number, payload: message.subarray(1) };
}

export function closeFrame(number: number): Buffer {
  return encodeFrame(channel.close, Uint8Array.of(number));
}

const maxCells = 10_000;

/** Parses a terminal size such as `{"Width":80,"Height":24}`. Throws ApiError BadRequest if it is invalid. */
export function decodeSize(payload: Buffer): TerminalSize {
  const { Width: columns, Height: rows } = parsed(payload) as { Width?: unknown; Height?: unknown };
  if (isCells(columns) && isCells(rows)) return { columns, rows };
  throw new ApiError('BadRequest', 'invalid terminal size: expected {"Width":<columns>,"Height":<rows>}');
}

export function encodeSize({ columns, rows }: TerminalSize): Buffer {
  return encodeFrame(channel.resize, Buffer.from(JSON.stringify({ Width: columns, Height: rows })));
}

function isCells(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= maxCells;
}

/** The exit status of a command: the fields of `v1.Status` that clients read. */
export interface ExitStatus {
  metadata: Record<string, never>;
  status: 'Success' | 'Failure';
  reason?: string;
  message?: string;
  details?: { causes: { reason: string; message: string }[] };
}

/** Builds the status for an exit code. `why` overrides the default failure message. */
export function exitStatus(exitCode: number, why?: string): ExitStatus {
  if (exitCode === 0) return { metadata: {}, status: 'Success' };
  return {
    metadata: {},
    status: 'Failure',
    reason: 'NonZeroExitCode',
    message: why ?? `command terminated with non-zero exit code: exit status ${exitCode}`,
    details: { causes: [{ reason: 'ExitCode', message: String(exitCode) }] },
  };
}

/**
 * Returns the exit code from a stream's final status. Throws the ApiError in the status if the command did
 * not run.
 */
export function exitCodeOf(payload: Buffer): number {
  const status = parsed(payload) as Partial<ExitStatus>;
  if (status.status === 'Success') return 0;
  const causes = Array.isArray(status.details?.causes) ? status.details.causes : [];
  const code = Number(causes.find((cause) => cause?.reason === 'ExitCode')?.message);
  if (status.reason === 'NonZeroExitCode' && Number.isInteger(code)) return code;
  const {
    reason = 'InternalError',
    message = "the stream ended without an exit status, so the command's result is unknown",
  } = status;
  throw ApiError.fromStatus({ reason: String(reason), message: String(message) }, 500);
}

function parsed(payload: Buffer): object {
  const value = tryParseJson(payload);
  if (typeof value === 'object' && value !== null) return value;
  throw new ApiError('BadRequest', 'the frame payload is not a JSON object');
}
