/**
 * Unpacks a plain layer into a new directory, in the format of overlayfs. A layer is plain if it means the same over any
 * lower layers, and has only files, directories, links and whiteouts. umoci unpacks all others (design 0085).
 *
 * Invariant: every entry is created exclusively, in a directory that this call has created, and nothing is replaced.
 * No path can therefore lead through a symbolic link.
 */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { isFile } from '../../../lib/archive/entry.ts';
import { readTar, type TarEntry } from '../../../lib/archive/tar-reader.ts';
import { nextTurn } from '../../../lib/in-turns.ts';
import { runStartCommand } from '../../start-command.ts';
import { decompressedBytes } from '../compression.ts';
import { entryBytes } from '../layer-check.ts';
import type { LayerMeta } from './layer-store.ts';

export interface PlainLayer {
  blob: string;
  diffId: string;
  rootfs: string;
  /** The disk space that the layer may take. */
  maxBytes: number;
}

const whiteoutPrefix = '.wh.';
/** The file system calls are synchronous, because a round trip through the thread pool takes longer than most. */
const entriesPerTurn = 64;
const diskBlockBytes = 4096;
const plainRecords = ['path', 'linkpath', 'size', 'mtime', 'atime', 'ctime', 'uname', 'gname'];

/** Throws if the layer is not plain or not valid, and leaves the cleanup to the caller. */
export async function unpackPlainLayer({ blob, diffId, rootfs, maxBytes }: PlainLayer): Promise<LayerMeta> {
  const hash = createHash('sha256');
  async function* hashed(): AsyncGenerator<Buffer> {
    for await (const chunk of decompressedBytes(blob)) {
      hash.update(chunk);
      yield chunk;
    }
  }
  const tree = new LayerTree(rootfs);
  const meta = { bytes: 0, entries: 0, highestOwner: 0 };
  for await (const entry of readTar(hashed())) {
    meta.bytes += entryBytes + entry.size;
    meta.entries++;
    meta.highestOwner = Math.max(meta.highestOwner, entry.header.uid, entry.header.gid);
    if (meta.bytes + meta.entries * diskBlockBytes > maxBytes) throw new Error('the layer is too large');
    await tree.add(entry);
    if (meta.entries % entriesPerTurn === 0) await nextTurn();
  }
  if (`sha256:${hash.digest('hex')}` !== diffId) throw new Error('the layer does not match its diff ID');
  tree.finish();
  return { ...meta, hasRoot: tree.hasRoot };
}

class LayerTree {
  hasRoot = false;
  readonly #root: string;
  /** The modification time of each directory. It is set last, because every new entry changes it. */
  readonly #directories = new Map<string, number>();
  readonly #files = new Set<string>();
  #whiteout: string | undefined;

  constructor(root: string) {
    this.#root = root;
    fs.mkdirSync(root);
    fs.chmodSync(root, 0o755);
    this.#directories.set(root, 0);
  }

  async add(entry: TarEntry): Promise<void> {
    const path = this.#pathOf(entry.path);
    const { type, header, linkPath } = entry;
    if (path === this.#root && type === 'directory' && isPlain(entry)) {
      this.hasRoot = true;
      return this.#describeDirectory(path, entry);
    }
    const parent = dirname(path);
    const name = path.slice(parent.length + 1);
    if (!this.#directories.has(parent) || !isPlain(entry)) throw notPlain(entry.path);
    if (name.startsWith(whiteoutPrefix)) return this.#addWhiteout(parent, name.slice(whiteoutPrefix.length));
    if (isFile(entry)) return this.#addFile(path, entry);
    if (type === 'link' && this.#files.has(this.#pathOf(linkPath))) fs.linkSync(this.#pathOf(linkPath), path);
    else if (type === 'symlink') {
      fs.symlinkSync(linkPath, path);
      fs.lchownSync(path, header.uid, header.gid);
      fs.lutimesSync(path, secondsOf(entry), secondsOf(entry));
    } else if (type === 'directory') {
      fs.mkdirSync(path);
      this.#describeDirectory(path, entry);
    } else throw notPlain(entry.path);
  }

  finish(): void {
    for (const [path, seconds] of this.#directories) fs.utimesSync(path, seconds, seconds);
  }

  #describeDirectory(path: string, entry: TarEntry): void {
    fs.chownSync(path, entry.header.uid, entry.header.gid);
    fs.chmodSync(path, entry.header.mode & 0o7777);
    this.#directories.set(path, secondsOf(entry));
  }

  #pathOf(name: string): string {
    const segments = name.split('/').filter((segment) => segment !== '' && segment !== '.');
    if (segments.includes('..')) throw notPlain(name);
    return [this.#root, ...segments].join('/');
  }

  async #addFile(path: string, entry: TarEntry): Promise<void> {
    const { uid, gid, mode } = entry.header;
    const file = fs.openSync(path, 'wx', 0o600);
    try {
      for await (const chunk of entry.body()) fs.writeFileSync(file, chunk);
      // A change of the owner clears the setuid bit, so the mode comes second.
      fs.fchownSync(file, uid, gid);
      fs.fchmodSync(file, mode & 0o7777);
      fs.futimesSync(file, secondsOf(entry), secondsOf(entry));
    } finally {
      fs.closeSync(file);
    }
    this.#files.add(path);
  }

  /** overlayfs marks a deleted file with the character device 0:0. Node.js cannot create one, but can link to one. */
  async #addWhiteout(parent: string, name: string): Promise<void> {
    if (name.startsWith(whiteoutPrefix) || /^\.{0,2}$/.test(name)) throw notPlain(whiteoutPrefix + name);
    const path = join(parent, name);
    if (this.#whiteout) fs.linkSync(this.#whiteout, path);
    else await runStartCommand('mknod', ['--mode=0', '--', path, 'c', '0', '0']);
    this.#whiteout = path;
  }
}

/** The reader replaces bytes that are not UTF-8, and does not apply extended attributes or large owners. */
function isPlain(entry: TarEntry): boolean {
  return (
    !(entry.path + entry.linkPath).includes('\ufffd') &&
    secondsOf(entry) >= 0 &&
    Object.keys(entry.header.pax ?? {}).every((key) => plainRecords.includes(key))
  );
}

function secondsOf({ header: { pax, mtime } }: TarEntry): number {
  return Number((pax as { mtime?: string } | null)?.mtime ?? mtime.getTime() / 1000);
}

function notPlain(name: string): Error {
  return new Error(`${JSON.stringify(name)} is not a plain entry`);
}
