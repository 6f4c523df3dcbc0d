/** Downloads a URL, or copies a file from elsewhere in the container, to a destination path atomically. */
import { createWriteStream } from 'node:fs';
import { copyFile, rename, rm } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { ReadableStream } from 'node:stream/web';
import { messageOf } from '../../lib/errors.ts';

/**
 * Downloads or copies the file at `from` to the path `to`, through a temporary file. `own` is a suffix for
 * the temporary file's name. It must be unique if other processes may write to the same path. On failure,
 * throws an Error that names the source and the cause.
 */
export async function download(from: string, to: string, own = ''): Promise<void> {
  const draft = `${to}${own}.part`;
  try {
    if (from.startsWith('/')) await copyFile(from, draft);
    else await pipeline(Readable.fromWeb(await bodyOf(from)), createWriteStream(draft));
    await rename(draft, to);
  } catch (error) {
    await rm(draft, { force: true });
    throw new Error(`cannot fetch ${withoutPassword(from)}: ${causeOf(error)}`, { cause: error });
  }
}

async function bodyOf(from: string): Promise<ReadableStream> {
  const url = new URL(from);
  const login = [url.username, url.password].map(decodeURIComponent).join(':');
  url.username = '';
  url.password = '';
  const authorization = `Basic ${Buffer.from(login).toString('base64')}`;
  const response = await fetch(url, login === ':' ? {} : { headers: { authorization } });
  if (!response.ok) {
    await response.body?.cancel();
    throw new Error(`the server responded with ${response.status} ${response.statusText}`.trim());
  }
  return (response.body ?? new Blob([]).stream()) as ReadableStream;
}

/**
 * Returns the underlying reason for a failure. fetch() throws a generic error and puts the details in
 * `cause`.
 */
function causeOf(error: unknown): string {
  const { cause, code, syscall } = error as { cause?: unknown; code?: string; syscall?: string };
  if (code === 'ENOENT' && syscall === 'copyfile')
    return "the file does not exist or is not visible to tasks; use 'gantry up --mount' to expose a node directory";
  return messageOf(cause instanceof Error ? cause : error);
}

function withoutPassword(from: string): string {
  return from.replace(/\/\/[^/@]*@/, '//');
}
