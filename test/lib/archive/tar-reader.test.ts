/** Bytes after the end of a tar archive, and size fields that tar implementations read differently. */
import { Readable } from 'node:stream';
import { pack } from 'tar-stream';
import { describe, expect, it } from 'vitest';
import { readTar } from '../../../lib/archive/tar-reader.ts';
import { readAll } from '../../../lib/read-all.ts';
import { encodeHeader, padded } from '../../kit/tar-blocks.ts';

function archive(): Promise<Buffer> {
  const packer = pack();
  packer.entry({ name: 'a' }, 'text');
  packer.finalize();
  return readAll(packer as AsyncIterable<Buffer>);
}

async function filesOf(source: AsyncIterable<Buffer>): Promise<string[]> {
  const files: string[] = [];
  for await (const entry of readTar(source)) files.push(`${entry.path}: ${await readAll(entry.body())}`);
  return files;
}

describe('bytes after the end-of-archive marker', () => {
  const junk = Buffer.alloc(2048, 'x');

  it.each([
    ['padding that is not a whole block', Buffer.alloc(100)],
    ['other data', junk],
  ])('ignores %s', async (_name, trailer) => {
    const whole = await archive();
    expect(await filesOf(Readable.from([whole, trailer]))).toEqual(['a: text']);
    expect(await filesOf(Readable.from([Buffer.concat([whole, trailer])]))).toEqual(['a: text']);
  });

  it('reads the source to its end and reports its failure', async () => {
    async function* source(): AsyncGenerator<Buffer> {
      yield await archive();
      for (let count = 0; count < 200; count++) yield junk;
      throw new Error('wrong checksum');
    }
    await expect(filesOf(source())).rejects.toThrow('wrong checksum');
  });

  it('rejects other data if no marker precedes it', async () => {
    const withoutMarker = (await archive()).subarray(0, 1024);
    await expect(filesOf(Readable.from([withoutMarker, junk]))).rejects.toThrow('the archive is broken');
    await expect(filesOf(Readable.from([junk]))).rejects.toThrow('the archive is broken');
  });
});

describe('a size field with leading padding', () => {
  const header = (path: string, type: string, size: number): Buffer =>
    encodeHeader({ path, type, size, mode: 0o644, mtime: 0, linkPath: '' });

  function withSizeField(field: string): Buffer {
    const block = header('a', '0', 0);
    block.write(field, 124);
    block.fill(' ', 148, 156);
    const checksum = block.reduce((sum, byte) => sum + byte, 0);
    block.write(`${checksum.toString(8).padStart(6, '0')}\0`, 148);
    return block;
  }

  const inChunks = (bytes: Buffer, size: number): Readable =>
    Readable.from(
      Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
        bytes.subarray(at * size, (at + 1) * size),
      ),
    );

  it.each([1, 100, 512, 700, 4096])('is rejected if it could hide a device (chunks of %i)', async (size) => {
    // A reader that takes the size for 0 sees the file "cover", whose content is the device's header.
    const blocks = [withSizeField('\0 000001000\0'), header('cover', '0', 512), header('disk', '4', 0)];
    const bytes = Buffer.concat([header('first', '0', 0), ...blocks, Buffer.alloc(1024)]);
    await expect(filesOf(inChunks(bytes, size))).rejects.toThrow('the size of an entry is ambiguous');
  });

  it.each(['          4 ', '\0\x00000000004\0'])(
    'is accepted if all readers agree on it: %j',
    async (field) => {
      const bytes = Buffer.concat([withSizeField(field), padded(Buffer.from('text')), Buffer.alloc(1024)]);
      expect(await filesOf(inChunks(bytes, 700))).toEqual(['a: text']);
    },
  );

  it('is not looked for in file content', async () => {
    const content = Buffer.alloc(512, 'x').fill('\0 000001000\0', 124, 136);
    const bytes = Buffer.concat([header('a', '0', 512), content, Buffer.alloc(1024)]);
    expect(await filesOf(inChunks(bytes, 700))).toEqual([`a: ${content}`]);
  });
});
