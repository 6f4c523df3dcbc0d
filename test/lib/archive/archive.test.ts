import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { ArchiveError } from '../../../lib/archive/entry.ts';
import { extractTar } from '../../../lib/archive/extract.ts';
import { packTar } from '../../../lib/archive/pack.ts';
import { encodeHeader, padded, type TarHeader } from '../../kit/tar-blocks.ts';

const scratch = mkdtempSync(join(tmpdir(), 'gantry-tar-'));
let [here, there, count] = ['', '', 0];
beforeEach(() => {
  const directory = join(scratch, String(count++));
  [here, there] = [join(directory, 'here'), join(directory, 'there')];
  mkdirSync(here, { recursive: true });
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

const silent = (): void => {};

async function* cut(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function packed(source: string, name: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of packTar(source, name, silent)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

function archiveOf(...entries: (Partial<TarHeader> & { path: string; body?: string })[]): Buffer {
  const blocks = entries.flatMap(({ body = '', ...header }) => [
    encodeHeader({
      type: '0',
      mode: 0o644,
      size: Buffer.byteLength(body),
      mtime: 0,
      linkPath: '',
      ...header,
    }),
    padded(Buffer.from(body)),
  ]);
  return Buffer.concat([...blocks, Buffer.alloc(1024)]);
}

/** Lists every path below `directory` with its type, and for files the mode and content hash. */
function treeOf(directory: string, prefix = ''): string[] {
  return readdirSync(join(directory, prefix)).flatMap((name) => {
    const path = join(prefix, name);
    const state = lstatSync(join(directory, path));
    if (state.isDirectory()) return [`${path}/`, ...treeOf(directory, path)];
    if (state.isSymbolicLink()) return [`${path} -> ${readlinkSync(join(directory, path))}`];
    const hash = createHash('sha256')
      .update(readFileSync(join(directory, path)))
      .digest('hex');
    return [`${path} ${(state.mode & 0o777).toString(8)} ${hash}`];
  });
}

function fill(directory: string): void {
  const long = join(directory, 'a'.repeat(90), 'b'.repeat(90));
  mkdirSync(long, { recursive: true });
  writeFileSync(join(long, 'c'.repeat(120)), 'deep');
  writeFileSync(join(directory, 'run.sh'), '#!/bin/sh\n', { mode: 0o755 });
  writeFileSync(join(directory, 'empty'), '');
  writeFileSync(join(directory, 'ümläut file'), randomBytes(100_000));
  symlinkSync('run.sh', join(directory, 'link'));
}

describe('an archive', () => {
  it.each([1, 511, 512, 65_536])('survives a round trip when read in chunks of %d bytes', async (size) => {
    fill(here);
    const archive = await packed(here, 'data');
    await extractTar(cut(size === 1 ? archive.subarray(0) : archive, Math.max(size, 7)), {
      from: 'data',
      to: there,
      onSkip: silent,
    });
    expect(treeOf(there)).toEqual(treeOf(here));
  });

  it('is compatible with the tar program in both directions', async () => {
    fill(here);
    mkdirSync(there);
    execFileSync('tar', ['xf', '-', '-C', there], { input: await packed(here, 'data') });
    expect(treeOf(join(there, 'data'))).toEqual(treeOf(here));
    for (const format of ['gnu', 'pax']) {
      const archive = execFileSync(
        'tar',
        [`--format=${format}`, '-cf', '-', '-C', join(there, 'data'), '.'],
        {
          maxBuffer: 10_000_000,
        },
      );
      const to = `${there}-${format}`;
      await extractTar(cut(archive, 4096), { from: '.', to, onSkip: silent });
      expect(treeOf(to)).toEqual(treeOf(here));
    }
  });

  it('propagates an error from its source stream', async () => {
    const failure = new Error('connection lost');
    async function* source(): AsyncGenerator<Buffer> {
      yield archiveOf({ path: 'x', body: 'hello' }).subarray(0, 514);
      throw failure;
    }
    await expect(extractTar(source(), { from: 'x', to: there, onSkip: silent })).rejects.toBe(failure);
  });

  it('cannot be packed from a file that shrinks or is missing', async () => {
    const file = join(here, 'file');
    writeFileSync(file, Buffer.alloc(4 << 20));
    const read = async (): Promise<void> => {
      for await (const chunk of packTar(here, 'data', silent)) if (chunk.length > 512) truncateSync(file);
    };
    await expect(read()).rejects.toThrow('was truncated while it was being read');
    await expect(packed(join(here, 'missing'), 'data')).rejects.toThrow('ENOENT');
  });

  it('replaces an existing symlink instead of writing through it', async () => {
    const outside = join(here, 'outside');
    writeFileSync(outside, 'mine');
    mkdirSync(there);
    symlinkSync(outside, join(there, 'file'));
    await extractTar(cut(archiveOf({ path: 'x/file', body: 'theirs' }), 512), {
      from: 'x',
      to: there,
      onSkip: silent,
    });
    expect(readFileSync(outside, 'utf8')).toBe('mine');
    expect(readFileSync(join(there, 'file'), 'utf8')).toBe('theirs');
  });

  it('skips and reports devices and hard links', async () => {
    const skipped: string[] = [];
    const archive = archiveOf(
      { path: 'x/disk', type: '4' },
      { path: 'x/hard', type: '1', linkPath: '/etc/passwd' },
    );
    await extractTar(cut(archive, 512), { from: 'x', to: there, onSkip: (message) => skipped.push(message) });
    expect(skipped).toHaveLength(2);
    expect(existsSync(join(there, 'disk')) || existsSync(join(there, 'hard'))).toBe(false);
  });

  it('skips and reports symlinks that point outside the target, and extracts the rest', async () => {
    const skipped: string[] = [];
    const archive = archiveOf(
      { path: 'x/absolute', type: '2', linkPath: '/etc/passwd' },
      { path: 'x/a/climbs', type: '2', linkPath: '../../out' },
      { path: 'x/a/up', type: '2', linkPath: '..' },
      { path: 'x/out', type: '2', linkPath: 'a/up/..' },
      { path: 'x/out/evil', body: 'x' },
      { path: 'x/good', body: 'x' },
    );
    await extractTar(cut(archive, 512), { from: 'x', to: there, onSkip: (message) => skipped.push(message) });
    expect(skipped.map((message) => message.split(':')[0])).toEqual([
      'skipped x/absolute',
      'skipped x/a/climbs',
      'skipped x/out',
    ]);
    expect(existsSync(join(there, 'good')) && existsSync(join(there, 'out/evil'))).toBe(true);
    expect(existsSync(join(there, '..', 'evil'))).toBe(false);
  });

  it.each<[string, (Partial<TarHeader> & { path: string; body?: string })[]]>([
    ['escapes with ..', [{ path: 'x/../../evil', body: 'x' }]],
    ['begins with ..', [{ path: '../evil', body: 'x' }]],
    ['is absolute', [{ path: '/tmp/evil', body: 'x' }]],
    ['is outside the requested directory', [{ path: 'y/evil', body: 'x' }]],
    ['is itself a link', [{ path: 'x', type: '2', linkPath: 'y' }]],
    [
      'goes through a link',
      [
        { path: 'x/inside/', type: '5' },
        { path: 'x/l', type: '2', linkPath: 'inside' },
        { path: 'x/l/evil', body: 'x' },
      ],
    ],
  ])("is rejected if an entry's path %s", async (_case, entries) => {
    await expect(
      extractTar(cut(archiveOf(...entries), 512), { from: 'x', to: there, onSkip: silent }),
    ).rejects.toBeInstanceOf(ArchiveError);
    expect(existsSync(join(there, '..', 'evil')) || existsSync('/tmp/evil')).toBe(false);
  });

  it.each([
    ['cut off in a header', archiveOf({ path: 'x', body: 'hello' }).subarray(0, 300)],
    ['cut off in a file', archiveOf({ path: 'x', body: 'hello' }).subarray(0, 514)],
    ['noise', randomBytes(2048)],
    [
      'a header with an oversized long name',
      encodeHeader({ path: 'x', type: 'L', size: 2 ** 32, mode: 0, mtime: 0, linkPath: '' }),
    ],
  ])('is rejected if it is %s', async (_case, bytes) => {
    await expect(
      extractTar(cut(bytes, 100), { from: 'x', to: there, onSkip: silent }),
    ).rejects.toBeInstanceOf(ArchiveError);
  });

  it('never writes outside its target directory, for any input', async () => {
    const name = fc.constantFrom('x', 'x/a', 'x/a/b', 'x/l', 'x/l/c', '../x', '/x', 'x/../y', 'x/.', 'x//a');
    const entry = fc.record({
      path: name,
      type: fc.constantFrom('0', '1', '2', '5', 'x', 'L', '9'),
      linkPath: fc.constantFrom('', 'a', '..', '../..', '/tmp', 'a/../..', './a'),
      body: fc.string({ maxLength: 20 }),
    });
    await fc.assert(
      fc.property(fc.array(entry, { maxLength: 5 }), fc.nat({ max: 5000 }), async (entries, flip) => {
        const root = mkdtempSync(join(scratch, 'fuzz-'));
        const bytes = archiveOf(...entries);
        if (flip < bytes.length) bytes[flip] = (bytes[flip] ?? 0) ^ 0x55;
        try {
          await extractTar(cut(bytes, 333), { from: 'x', to: join(root, 'to'), onSkip: silent });
        } catch (error) {
          const known = error instanceof ArchiveError || 'code' in (error as object);
          expect(known, String(error)).toBe(true);
        }
        expect(readdirSync(root).filter((each) => each !== 'to')).toEqual([]);
      }),
      { numRuns: 150 },
    );
  });
});
