/**
 * Rejects a tar header if its size field has a NUL byte and then a space before the digits. Gantry reads
 * archives with the tar-stream library, which reads such a size as 0. Image layers are unpacked with Go's
 * archive/tar, which reads the digits instead. The two parsers would therefore see different entries in the
 * same archive. tar-stream does not expose raw headers, so this check scans the archive's 512-byte blocks
 * itself.
 */
import { ArchiveError } from './entry.ts';

export const blockBytes = 512;
const sizeField = { start: 124, end: 136 };
const checksumField = { start: 148, end: 156 };
const space = 0x20;

/**
 * Yields the chunks of a tar archive unchanged. Throws ArchiveError if it reaches a header whose size field
 * is ambiguous.
 */
export async function* withSizesChecked(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let partialBlock: Buffer = Buffer.alloc(0);
  for await (const chunk of source) {
    let start = 0;
    if (partialBlock.length > 0) {
      start = Math.min(blockBytes - partialBlock.length, chunk.length);
      partialBlock = Buffer.concat([partialBlock, chunk.subarray(0, start)]);
      if (partialBlock.length === blockBytes) checkBlock(partialBlock, 0);
    }
    for (; start + blockBytes <= chunk.length; start += blockBytes) checkBlock(chunk, start);
    if (partialBlock.length % blockBytes === 0) partialBlock = chunk.subarray(start);
    yield chunk;
  }
}

function checkBlock(bytes: Buffer, start: number): void {
  const first = bytes[start + sizeField.start];
  if (first !== 0 && first !== space) return;
  const size = bytes.toString('latin1', start + sizeField.start, start + sizeField.end);
  if (/^ *\0+ [\0 ]*0*[1-7]/.test(size) && isHeader(bytes.subarray(start, start + blockBytes)))
    throw new ArchiveError(
      'the archive is broken: the size of an entry is ambiguous, because its tar header has a malformed size field',
    );
}

/**
 * Returns whether a block is a tar header rather than file content. A header is recognized by its valid
 * checksum. When the checksum is computed, the bytes of the checksum field itself count as spaces.
 */
function isHeader(block: Buffer): boolean {
  const { start, end } = checksumField;
  const [digits = ''] = /[0-7]+/.exec(block.toString('latin1', start, end)) ?? [];
  const sum = block.reduce((total, byte, at) => total + (at >= start && at < end ? space : byte), 0);
  return sum === Number.parseInt(digits, 8);
}
