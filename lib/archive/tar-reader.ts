/**
 * Reads an untrusted tar archive as a stream of entries, in bounded memory.
 *
 * Gantry checks image layers with this reader, but another program unpacks them. This reader uses the
 * tar-stream library, which interprets some unusual headers differently from other tar implementations. An
 * archive could use such a header to hide an entry from the check, so this reader rejects those headers.
 */
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { type Extract, extract, type Header } from 'tar-stream';
import { messageOf } from '../errors.ts';
import { type ArchiveEntry, ArchiveError, maxNameBytes } from './entry.ts';
import { blockBytes, withSizesChecked } from './tar-size-check.ts';

const typesWithoutBody: readonly string[] = ['link', 'symlink', 'character-device', 'block-device', 'fifo'];

export interface TarEntry extends ArchiveEntry {
  header: Header;
}

/** Throws ArchiveError for a malformed or truncated archive. Errors of `source` are passed on unchanged. */
export async function* readTar(source: AsyncIterable<Buffer>): AsyncGenerator<TarEntry> {
  // tar-stream's type declarations lack the `allowUnknownFormat` option. The option makes the parser accept
  // the V7 tar format, whose headers have no magic number.
  const parser = extract({ allowUnknownFormat: true } as object);
  const input = Readable.from(withSizesChecked(source));
  let received = 0;
  let lastBodyEnd: number | undefined;
  input.on('data', (chunk: Buffer) => {
    received += chunk.length;
  });
  input.on('error', (error) => parser.destroy(error));
  input.pipe(parser as NodeJS.WritableStream);

  async function* bodyOf(stream: AsyncIterable<unknown>): AsyncGenerator<Buffer> {
    try {
      yield* stream as AsyncIterable<Buffer>;
    } catch {
      throw input.errored ?? truncated();
    }
  }

  try {
    for await (const stream of parser) {
      const { header, offset } = stream;
      checkHeader(header, offset, parser);
      // A directory entry has no content in the archive, even if its header gives a nonzero size.
      const size = header.type === 'directory' ? 0 : header.size;
      lastBodyEnd = offset + blockBytes + size;
      const { name: path, linkname, mode } = header;
      yield {
        header,
        path,
        type: typeOf(header),
        mode: mode & 0o777,
        size,
        linkPath: linkname ?? '',
        body: () => bodyOf(stream),
      };
      stream.resume();
    }
    if (received % blockBytes !== 0 && !isPastEnd(parser)) throw truncated();
  } catch (error) {
    if (input.errored || error instanceof ArchiveError) throw error;
    if (isPastEnd(parser)) {
      // Like tar, ignore any data after the end of the archive. Still read that data, so that a late error
      // from the source stream is not missed.
      await finished(input.unpipe().resume());
      return;
    }
    if (!input.readableEnded || messageOf(error) !== 'Unexpected end of data') throw broken(messageOf(error));
    // Some image builders omit the padding after the last file.
    if (received !== lastBodyEnd) throw truncated();
  } finally {
    input.destroy();
  }
}

/**
 * Returns whether the parser has just read an end-of-archive marker (a block of zeros). The tar-stream
 * library keeps parsing after the marker, and has no public API that reports it.
 */
function isPastEnd(parser: Extract): boolean {
  const { _header: header, _offset: offset = 0 } = parser as { _header?: Header | null; _offset?: number };
  // A block of zeros marks the end of the archive only if it starts at a block boundary. Zeros at any other
  // offset mean that the parser has lost its position in the archive (see `checkHeader`).
  return header === null && offset > 0 && offset % blockBytes === 0;
}

function checkHeader({ name, linkname, type, size }: Header, offset: number, parser: Extract): void {
  if (Buffer.byteLength(name + (linkname ?? '')) > maxNameBytes)
    throw broken(`the name and link target of an entry exceed ${maxNameBytes} bytes`);
  if (!Number.isSafeInteger(size)) throw broken('the size of an entry is not a valid number');
  // Reject a misaligned header, which occurs when tar-stream skips too many bytes after an empty extended
  // header.
  if (offset % blockBytes !== 0) throw broken('a header does not start at a block boundary');
  // Reject a non-zero size on an entry type that has no body. tar-stream would skip that many bytes, whereas
  // other tar readers parse them as the next header.
  if (size > 0 && typesWithoutBody.includes(type))
    throw broken(
      `${JSON.stringify(name)} has a non-zero size, but an entry of type ${type} cannot have content`,
    );
  // Reject global PAX headers that set a path or size, because the tar-stream library applies those values
  // while other tar readers ignore them. The library exposes global headers only through a private field.
  const global = (parser as { _paxGlobal?: object | null })._paxGlobal ?? {};
  if (['path', 'linkpath', 'size'].some((key) => key in global))
    throw broken('a global PAX header sets a path or a size, which is not allowed');
}

function typeOf({ type, pax }: Header): ArchiveEntry['type'] {
  if (Object.keys(pax ?? {}).some((key) => key.startsWith('GNU.sparse.'))) return 'sparse-file';
  return type ?? 'unknown';
}

function broken(problem: string): ArchiveError {
  return new ArchiveError(`the archive is broken: ${problem}`);
}

function truncated(): ArchiveError {
  return new ArchiveError('the archive is truncated');
}
