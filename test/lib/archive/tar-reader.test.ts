/** Bytes after the end of a tar archive. */
import { Readable } from 'node:stream';
import { pack } from 'tar-stream';
import { describe, expect, it } from 'vitest';
import { readTar } from '../../../lib/archive/tar-reader.ts';
import { readAll } from '../../../lib/read-all.ts';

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
