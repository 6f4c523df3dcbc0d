/** Downloads a URL, or copies a file from elsewhere in the container, to a destination path atomically. */
import { copyFile, rename, rm } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { PassThrough, type Transform } from 'node:stream';
import { createBrotliDecompress, createUnzip } from 'node:zlib';
import { messageOf } from '../../lib/errors.ts';
import { sendOutbound } from '../../lib/outbound/request.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';

const maxRedirects = 20;
const redirectStatuses = [301, 302, 303, 307, 308];
const idleTimeoutMs = 300_000;

/**
 * Downloads or copies the file at `from` to the path `to`, through a temporary file. `own` is a suffix for
 * the temporary file's name. It must be unique if other processes may write to the same path. On failure,
 * throws an Error that names the source and the cause.
 */
export async function download(from: string, to: string, own = ''): Promise<void> {
  const draft = `${to}${own}.part`;
  try {
    if (from.startsWith('/')) await copyFile(from, draft);
    else {
      const response = await get(from);
      await pipeToFile(response, draft, { through: decoderOf(response) });
    }
    await rename(draft, to);
  } catch (error) {
    await rm(draft, { force: true });
    throw new Error(`cannot fetch ${withoutPassword(from)}: ${causeOf(error)}`, { cause: error });
  }
}

/** Follows redirects. A user name and password in the URL are sent only to the URL's own origin. */
async function get(from: string): Promise<IncomingMessage> {
  let url = new URL(from);
  const { origin } = url;
  const login = [url.username, url.password].map(decodeURIComponent).join(':');
  const authorization = `Basic ${Buffer.from(login).toString('base64')}`;
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    url.username = '';
    url.password = '';
    const headers = {
      'user-agent': 'gantry-fetch',
      accept: '*/*',
      ...(login !== ':' && url.origin === origin ? { authorization } : {}),
    };
    const response = await sendOutbound(url, { headers, idleTimeoutMs });
    const {
      statusCode: status = 0,
      statusMessage = '',
      headers: { location },
    } = response;
    if (status >= 200 && status < 300) return response;
    response.destroy();
    if (!redirectStatuses.includes(status) || location === undefined)
      throw new Error(`the server responded with ${status} ${statusMessage}`.trim());
    url = new URL(location, url);
    if (!/^https?:$/.test(url.protocol)) throw new Error('redirected to a URL that is not http or https');
  }
  throw new Error(`more than ${maxRedirects} redirects`);
}

/** Object stores send a file with the Content-Encoding that it was uploaded with, whatever the client accepts. */
function decoderOf({ headers }: IncomingMessage): Transform {
  const encoding = headers['content-encoding']?.toLowerCase() ?? '';
  if (encoding === 'br') return createBrotliDecompress();
  return /^(gzip|x-gzip|deflate)$/.test(encoding) ? createUnzip() : new PassThrough();
}

function causeOf(error: unknown): string {
  const { code, syscall } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT' && syscall === 'copyfile')
    return "the file does not exist or is not visible to tasks; use 'gantry up --mount' to expose a node directory";
  return messageOf(error);
}

function withoutPassword(from: string): string {
  return from.replace(/\/\/[^/@]*@/, '//');
}
