// @module-tag ci
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deflateRawSync, gzipSync } from 'node:zlib';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { fetchFiles } from '../../../nodeagent/fetch/fetch-files.ts';
import { parseFetchRequests } from '../../../nodeagent/fetch/fetch-request.ts';
import { cachedCopy } from '../../../nodeagent/fetch/file-cache.ts';

const files = new Map<string, Buffer>();
const asked: string[] = [];
let server: Server;
let address: string;
let directory: string;
let sandbox: string;
let told: string[];

beforeAll(async () => {
  server = createServer((request, response) => {
    const { url = '', headers } = request;
    asked.push(url);
    const login = Buffer.from(headers.authorization?.replace('Basic ', '') ?? '', 'base64').toString();
    if (url === '/moved') response.writeHead(302, { location: '/plain' }).end();
    else if (url === '/secret') response.writeHead(login === 'ada:pass word' ? 200 : 401).end('hush');
    else if (url === '/cut')
      response.writeHead(200, { 'content-length': 10 }).end('half', () => response.destroy());
    else {
      const file = files.get(url.replace(/\?.*/, ''));
      response.writeHead(file ? 200 : 404).end(file);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  files.set('/plain', Buffer.from('text'));
});

afterAll(() => new Promise((resolve) => server.close(resolve)));

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-fetch-'));
  sandbox = join(directory, 'sandbox');
  mkdirSync(sandbox);
  told = [];
  asked.length = 0;
});

afterEach(() => rm(directory, { recursive: true }));

function run(...words: string[]): Promise<void> {
  return fetchFiles(parseFetchRequests(words), {
    directory: sandbox,
    onMessage: (message) => void told.push(message),
  });
}

/** Archive entries for an executable and a symbolic link to it. */
const program = [
  { path: 'bin/', mode: 0o40755, text: '' },
  { path: 'bin/run', mode: 0o100755, text: '#!/bin/sh\n' },
  { path: 'bin/start', mode: 0o120777, text: 'run' },
];

/** Returns a tar archive with the same entries as `program`, created with the tar flags `how`. */
function packed(how: string): Buffer {
  const source = join(directory, 'source');
  mkdirSync(join(source, 'bin'), { recursive: true });
  writeFileSync(join(source, 'bin/run'), '#!/bin/sh\n', { mode: 0o755 });
  symlinkSync('run', join(source, 'bin/start'));
  execFileSync('tar', [how, 'archive', 'bin'], { cwd: source });
  return readFileSync(join(source, 'archive'));
}

describe('files for a task', () => {
  it('are named after their URL unless --output is given', async () => {
    await run(`http://${address}/plain?version=2`, '--output=etc/moved', `http://${address}/moved`);
    expect(readFileSync(join(sandbox, 'plain'), 'utf8')).toBe('text');
    expect(readFileSync(join(sandbox, 'etc/moved'), 'utf8')).toBe('text');
    expect(statSync(join(sandbox, 'plain')).mode & 0o111).toBe(0);
  });

  it('can be copied from a local path and made executable', async () => {
    writeFileSync(join(directory, 'tool'), 'echo');
    await run('--executable', join(directory, 'tool'));
    expect(statSync(join(sandbox, 'tool')).mode & 0o777).toBe(0o755);
  });

  it.each([
    ['a.tar', () => packed('cf')],
    ['a.tgz', () => packed('czf')],
    ['a.tar.bz2', () => packed('cjf')],
    ['a.txz', () => packed('cJf')],
    ['a.zip', () => zipOf(program)],
  ])('are extracted from %s', async (name, archive) => {
    files.set(`/${name}`, archive());
    await run('--extract', `http://${address}/${name}`, `http://${address}/plain`);
    expect(readdirSync(sandbox).sort()).toEqual([name, 'bin', 'plain']);
    expect(readFileSync(join(sandbox, 'bin/start'), 'utf8')).toBe('#!/bin/sh\n');
    expect(statSync(join(sandbox, 'bin/run')).mode & 0o777).toBe(0o755);
  });

  it('are decompressed if they are a single compressed file', async () => {
    files.set('/words.gz', gzipSync('words'));
    await run('--extract', `http://${address}/words.gz`);
    expect(readFileSync(join(sandbox, 'words'), 'utf8')).toBe('words');
  });

  it('are not extracted from a zip archive with a link target that is too long', async () => {
    files.set('/long.zip', zipOf([{ path: 'link', mode: 0o120777, text: 'a'.repeat(2 ** 20) }]));
    await expect(run('--extract', `http://${address}/long.zip`)).rejects.toThrow(
      'cannot unpack long.zip: the link target of link exceeds 65536 bytes',
    );
  });

  it('are never extracted outside the working directory', async () => {
    const source = join(directory, 'bad');
    mkdirSync(source);
    symlinkSync(directory, join(source, 'out'));
    writeFileSync(join(source, 'evil'), '');
    execFileSync('tar', ['cf', '../links.tar', 'out'], { cwd: source });
    execFileSync('tar', ['cPf', '../up.tar', '--transform=s,^,../,', 'evil'], { cwd: source });
    await run('--extract', join(directory, 'links.tar'));
    expect(told[0]).toMatch(/a symbolic link to .*, which is outside the directory/);
    await expect(run('--extract', join(directory, 'up.tar'))).rejects.toThrow('cannot unpack up.tar');
    expect(readdirSync(directory).sort()).toEqual(['bad', 'links.tar', 'sandbox', 'up.tar']);
  });

  it.each([
    ['missing', /^cannot fetch http:.*\/missing: the server responded with 404/],
    ['cut', /^cannot fetch http:/],
  ])('are not left behind when the download fails: %s', async (name, message) => {
    await expect(run(`http://${address}/${name}`)).rejects.toThrow(message);
    expect(readdirSync(sandbox)).toEqual([]);
  });

  it('can use credentials in the URL, which errors do not reveal', async () => {
    await run(`http://ada:pass%20word@${address}/secret`);
    expect(readFileSync(join(sandbox, 'secret'), 'utf8')).toBe('hush');
    await expect(run(`http://ada:wrong@${address}/secret`)).rejects.toThrow(
      `cannot fetch http://${address}/secret`,
    );
  });

  it('are downloaded once with --cache, and evicted when the cache is full', async () => {
    const clock = new VirtualClock();
    const cache = join(directory, 'cache');
    mkdirSync(cache);
    const keep = { directory: cache, maxBytes: 6, clock };
    const fetchKept = (name: string) =>
      fetchFiles(parseFetchRequests(['--cache', '--extract', `http://${address}/${name}`]), {
        directory: sandbox,
        cached: (from) => cachedCopy(from, 'x', keep),
        onMessage: () => {},
      });
    await fetchKept('plain');
    await fetchKept('plain');
    expect(asked).toEqual(['/plain']);
    expect(readFileSync(join(sandbox, 'plain'), 'utf8')).toBe('text');
    files.set('/other.gz', gzipSync('other'));
    await fetchKept('other.gz');
    expect(readdirSync(cache)).toHaveLength(1);
    // For a cached archive, only the extracted content goes into the working directory.
    expect(readdirSync(sandbox).sort()).toEqual(['other', 'plain']);
  });

  it.each([
    [['hdfs://names/a'], 'cannot fetch hdfs://names/a: only http://, https:// and absolute paths'],
    [['--output=../a', '/etc/a'], 'must be a relative path inside the working directory'],
    [['--rename', '/a'], 'unknown option --rename'],
  ])('are rejected with a clear error: %j', (words, message) => {
    expect(() => parseFetchRequests(words)).toThrow(message);
  });
});

interface Zipped {
  path: string;
  mode: number;
  text: string;
}

/** Builds a zip archive as Info-ZIP does on Unix, with file modes and symbolic links. */
function zipOf(entries: readonly Zipped[]): Buffer {
  const parts: Buffer[] = [];
  const directory = entries.map(({ path, mode, text }) => {
    const [name, data] = [Buffer.from(path), deflateRawSync(text)];
    const local = Buffer.alloc(30);
    local.writeUInt32LE(0x04034b50);
    local.writeUInt16LE(name.length, 26);
    const entry = Buffer.alloc(46);
    entry.writeUInt32LE(0x02014b50);
    entry[5] = 3;
    entry.writeUInt16LE(8, 10);
    entry.writeUInt32LE(data.length, 20);
    entry.writeUInt32LE(text.length, 24);
    entry.writeUInt16LE(name.length, 28);
    entry.writeUInt32LE((mode << 16) >>> 0, 38);
    entry.writeUInt32LE(Buffer.concat(parts).length, 42);
    parts.push(local, name, data);
    return Buffer.concat([entry, name]);
  });
  const end = Buffer.alloc(22);
  end.writeUInt32LE(0x06054b50);
  end.writeUInt16LE(entries.length, 8);
  end.writeUInt16LE(entries.length, 10);
  end.writeUInt32LE(Buffer.concat(directory).length, 12);
  end.writeUInt32LE(Buffer.concat(parts).length, 16);
  return Buffer.concat([...parts, ...directory, end]);
}
