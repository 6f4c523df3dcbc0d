/** The parts of reading a request body that HTTP/1.1 and HTTP/2 share. */
import type { Readable } from 'node:stream';
import { ApiError } from '../../meta/api-error.ts';
import { maxBodyBytes } from './decode-body.ts';

export const noBody: Buffer = Buffer.alloc(0);

export function bodyTooLarge(): ApiError {
  return new ApiError('RequestEntityTooLarge', `Request entity too large: limit is ${maxBodyBytes} bytes`);
}

/** Returns a body that has already arrived. From Node.js 26 on, each `read()` returns only one of its chunks. */
export function bufferedBody(raw: Readable): Buffer {
  const chunks: Buffer[] = [];
  for (let chunk = raw.read(); chunk !== null; chunk = raw.read()) chunks.push(chunk);
  return joined(chunks);
}

export function joined(chunks: readonly Buffer[]): Buffer {
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
}

export function incompleteBody(): ApiError {
  return new ApiError('BadRequest', 'the connection failed before the whole request body was received');
}
