/** Tests the check that rejects image layers that are unsafe to unpack. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { checkLayers, type LayerLimits } from '../../../nodeagent/images/layer-check.ts';
import { encodeHeader, padded, type TarHeader } from '../../kit/tar-blocks.ts';

describe('a layer', () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-layers-'));
  afterAll(() => rmSync(directory, { recursive: true }));
  let count = 0;

  const entry = (header: Partial<TarHeader>, body = ''): Buffer =>
    Buffer.concat([
      encodeHeader({
        path: 'f',
        type: '0',
        mode: 0o644,
        size: body.length,
        mtime: 0,
        linkPath: '',
        ...header,
      }),
      padded(Buffer.from(body)),
    ]);
  const check = (tar: Buffer, limits?: LayerLimits): Promise<number> => {
    const path = join(directory, `${count++}`);
    writeFileSync(path, tar);
    return checkLayers([{ digest: `sha256:${'0'.repeat(64)}`, path }], { limits }).then(({ bytes }) => bytes);
  };
  const end = Buffer.alloc(1024);

  it('with files, links, directories and setuid programs is accepted', async () => {
    const tar = Buffer.concat([
      entry({ path: 'bin/', type: '5' }),
      entry({ path: 'bin/su', mode: 0o4755 }, 'su'),

      entry({ path: 'sh', type: '2', linkPath: '/bin/su' }),
      entry({ path: 'su', type: '1', linkPath: 'bin/su' }),
      entry({ path: 'var/named/chroot/dev/null', type: '3' }),
      end,
    ]);
    expect(await check(tar)).toBe(5 * 512 + 2);
    expect(await check(gzipSync(tar))).toBe(5 * 512 + 2);
  });

  it.each([
    ['a path that leads out', { path: 'a/../../etc/passwd' }, /is a path outside the image root/],
    [
      'a hard link that leads out',
      { type: '1', linkPath: '../../etc/shadow' },
      /outside the image root: \.\.\/\.\.\/etc\/shadow/,
    ],
    ['a sparse file', { type: 'S' }, /sparse file/],
    ['an unknown entry type', { type: 'Z' }, /unknown type/],
  ])('with %s is rejected', async (_case, header, problem) => {
    await expect(check(Buffer.concat([entry(header), end]))).rejects.toThrow(problem);
  });

  it('may end without padding after its last file', async () => {
    expect(await check(entry({}, 'text').subarray(0, 516))).toBe(516);
  });

  it('is rejected if it has a sparse file in pax format', async () => {
    const tar = Buffer.concat([entry({ type: 'x' }, '22 GNU.sparse.major=1\n'), entry({}), end]);
    await expect(check(tar)).rejects.toThrow('"f" is a sparse file');
  });

  const device = entry({ path: 'disk', type: '4' });
  it.each([
    ['the size of a link', [entry({ type: '1', linkPath: 'a', size: 512 }), device], /has a non-zero size/],
    [
      'a global size',
      [entry({ type: 'g' }, '12 size=512\n'), entry({ type: 'x' }, '11 mtime=1\n'), entry({}), device],
      /global PAX header/,
    ],
    [
      'an empty extended header',
      [entry({ type: 'x' }), entry({}, 'a'.repeat(768)), device, end, Buffer.alloc(256)],
      /truncated/,
    ],
  ])('cannot hide a device behind %s', async (_case, blocks, problem) => {
    await expect(check(Buffer.concat([...blocks, end]))).rejects.toThrow(problem);
  });

  it('that is a decompression bomb is rejected by size and by file count', async () => {
    const zeros = gzipSync(Buffer.concat([entry({ size: 8 << 20 }), Buffer.alloc(8 << 20), end]));
    const limits = { maxBytes: 1 << 20, maxEntries: 100 };
    await expect(check(zeros, limits)).rejects.toThrow('unpacks to more than 1Mi');
    const many = Buffer.concat([...Array.from({ length: 101 }, () => entry({})), end]);
    await expect(check(many, limits)).rejects.toThrow('more than 100 files');
  });

  it('that is corrupt or truncated is rejected', async () => {
    await expect(check(Buffer.from('no archive'.repeat(100)))).rejects.toThrow('broken');
    await expect(check(gzipSync(end).subarray(0, 20))).rejects.toThrow('invalid image layer');
    await expect(check(entry({ size: 1000 }, ''))).rejects.toThrow('truncated');
  });
});
