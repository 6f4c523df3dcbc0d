/**
 * Runs a program's CommonJS bundle with the bytecode that V8 compiled in an earlier run (design 0087). The entry
 * scripts that build.mjs writes call this module. The cache is optional, so all errors with it are ignored.
 *
 * Invariant: V8 executes cached bytecode without verifying it. A cache file is therefore used only if it is intact,
 * this user wrote it for this bundle and this Node.js, and no other user can change it.
 */
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { homedir, userInfo } from 'node:os';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/** V8 compiles a function at its first call, so a server saves its cache only after it has started. */
const saveAfterMs = 10_000;
const checksumBytes = 4;

/**
 * Runs `bundle`, an ASCII file in dist/programs whose value is a function of `require` and `import.meta`.
 * A bundle whose runs call different functions has a cache for each `cacheName`.
 */
export function runBundle(bundle: string, cacheName: string = basename(bundle, '.js')): void {
  const directory = cacheDirectory(join(bundle, '../../..'));
  const { script, save } = compileBundle(bundle, directory && join(directory, cacheName));
  if (save) {
    // Save the cache only on success, because a failed run has compiled little of what the next run needs.
    const onExit = (code: number): void => void (code === 0 && save());
    process.once('exit', onExit);
    // Use an unref'd timer, because a timer of `Clock` would keep the process alive.
    setTimeout(() => {
      process.off('exit', onExit);
      save();
    }, saveAfterMs).unref();
  }
  script.runInThisContext()(createRequire(bundle), { url: pathToFileURL(bundle).href });
}

/** Compiles `bundle`. Also returns a function that writes `cacheFile`, unless that file was usable. */
export function compileBundle(
  bundle: string,
  cacheFile: string | undefined,
): { script: Script; save?: () => void } {
  const source = readFileSync(bundle);
  const compile = (cachedData?: Buffer): Script =>
    new Script(source.toString('latin1'), { filename: bundle, cachedData });
  // Node.js 21, 22.0 and 22.1 lack crc32.
  if (cacheFile === undefined || typeof crc32 !== 'function') return { script: compile() };
  // Include the source in the cache's checksum, because V8 itself checks only the source's length.
  const seed = crc32(source, crc32(process.version + process.arch));
  const script = compile(readCache(cacheFile, seed));
  if (script.cachedDataRejected === false) return { script };
  return { script, save: () => writeCache(cacheFile, script.createCachedData(), seed) };
}

/** Creates and returns this user's cache directory for the installation at `root`, if there is a safe one. */
export function cacheDirectory(root: string): string | undefined {
  // Windows has no owners or modes by which to tell that a directory is safe.
  if (!process.geteuid) return undefined;
  try {
    const directory = isOwn(statSync(root))
      ? join(root, '.code-cache')
      : join(ownHome(), '.cache/gantry/code');
    mkdirSync(directory, { recursive: true, mode: 0o755 });
    const stats = lstatSync(directory);
    return stats.isDirectory() && isProtected(stats) ? directory : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Prefers the user database, because under sudo, $HOME can belong to another user. For the root of a rootless cluster's
 * user namespace it is the other way round.
 */
function ownHome(): string {
  const listed = userInfo().homedir;
  return [listed, homedir()].find((home) => isOwn(statSync(home))) ?? listed;
}

const isOwn = ({ uid }: Stats): boolean => uid === process.geteuid?.();
const isProtected = (stats: Stats): boolean => isOwn(stats) && (stats.mode & 0o022) === 0;

function readCache(file: string, seed: number): Buffer | undefined {
  let fd: number | undefined;
  try {
    fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW);
    if (!isProtected(fstatSync(fd))) return undefined;
    const bytes = readFileSync(fd);
    const data = bytes.subarray(0, -checksumBytes);
    return bytes.readUInt32BE(data.length) === crc32(data, seed) ? data : undefined;
  } catch {
    return undefined;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

function writeCache(file: string, data: Buffer, seed: number): void {
  const checksum = Buffer.alloc(checksumBytes);
  checksum.writeUInt32BE(crc32(data, seed));
  try {
    rmSync(file, { force: true });
    writeFileSync(file, Buffer.concat([data, checksum]), { flag: 'wx', mode: 0o644 });
  } catch {
    // The disk is full or read-only, or another process created the file. A partial file fails its checksum.
  }
}
