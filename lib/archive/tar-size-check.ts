/**
 * Rejects tar headers whose size field has a NUL and then a space before its digits. The tar-stream library
 * reads such a size as 0, whereas Go's archive/tar, which unpacks image layers, reads the digits. The two
 * would then see different entries. tar-stream does not expose raw headers, so this check scans the blocks.
 */
import { ArchiveError } from './entry.ts';

export const blockBytes = 512;
const sizeField = { start: 124, end: 136 };
const checksumField = { start: 148, end: 156 };
const space = 0x20;

/** Passes the chunks of an archive on unchanged. Throws ArchiveError at a header with an ambiguous size. */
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
    throw new ArchiveError('the archive is broken: the size of an entry is ambiguous');
}

/** Tells a header from file content by its checksum, in which the checksum field counts as spaces. */
function isHeader(block: Buffer): boolean {
  const { start, end } = checksumField;
  const [digits = ''] = /[0-7]+/.exec(block.toString('latin1', start, end)) ?? [];
  const sum = block.reduce((total, byte, at) => total + (at >= start && at < end ? space : byte), 0);
  return sum === Number.parseInt(digits, 8);
}
