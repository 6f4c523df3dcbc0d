/**
 * Reports changed files in batches. It watches each directory, and not its files, so a file that an editor replaces
 * stays watched. An event only says where to look: a change is the difference to what was there before.
 */
import { type FSWatcher, lstatSync, readdirSync, statSync, watch } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Clock, Timer } from '../../../lib/clock.ts';
import { hasCode, messageOf, tryOrUndefined } from '../../../lib/errors.ts';
import { isWithin } from '../../../lib/platform.ts';

export interface FileChange {
  path: string;
  type: 'file' | 'link' | 'directory';
  isRemoved: boolean;
}

export interface TreeOptions {
  /** Files or directories, which need not exist. */
  paths: readonly string[];
  /** Whether to watch a directory. Must accept the directories above `paths`. */
  enters(directory: string): boolean;
  onChanges(changes: FileChange[]): void;
  onProblem(message: string): void;
  clock: Clock;
}

/** A batch ends after this long without an event, or at the latest after `longestBatchMs`. */
const quietMs = 40;
const longestBatchMs = 500;

interface Directory {
  watcher: FSWatcher | undefined;
  children: Map<string, FileChange['type']>;
}

export class TreeWatcher {
  /** What existed when watching began. */
  readonly initial: FileChange[] = [];
  readonly #options: TreeOptions;
  readonly #directories = new Map<string, Directory>();
  /** The paths that had events, each with whether it may have been replaced. */
  #touched = new Map<string, boolean>();
  #batchStartMs = 0;
  #timer: Timer | undefined;

  constructor(options: TreeOptions) {
    this.#options = options;
    // Start above each path, to notice when the path itself is created or replaced.
    const tops = [...new Set(options.paths.map((path) => existingDirectory(dirname(path))))];
    for (const top of tops)
      if (!tops.some((other) => other !== top && isWithin(other, top))) this.#scan(top, this.initial);
  }

  close(): void {
    this.#timer?.cancel();
    for (const { watcher } of this.#directories.values()) watcher?.close();
  }

  #touch(path: string, mayBeReplaced: boolean): void {
    const { clock } = this.#options;
    if (this.#touched.size === 0) this.#batchStartMs = clock.monotonicMs();
    this.#touched.set(path, mayBeReplaced || this.#touched.get(path) === true);
    if (clock.monotonicMs() - this.#batchStartMs > longestBatchMs) return;
    this.#timer?.cancel();
    this.#timer = clock.after(quietMs, () => this.#flush());
  }

  #flush(): void {
    const touched = this.#touched;
    this.#touched = new Map();
    const changes: FileChange[] = [];
    for (const [path, mayBeReplaced] of touched)
      if (mayBeReplaced || !this.#directories.has(path)) this.#examine(path, changes);
    if (changes.length > 0) this.#options.onChanges(changes);
  }

  #examine(path: string, changes: FileChange[]): void {
    const siblings = this.#directories.get(dirname(path))?.children;
    if (!siblings) return;
    const [before, type] = [siblings.get(path), typeOf(path)];
    if (before && before !== type) this.#remove(path, before, changes);
    if (!type) return;
    siblings.set(path, type);
    if (type !== 'directory' || before !== type) changes.push({ path, type, isRemoved: false });
    if (type === 'directory' && this.#options.enters(path)) this.#scan(path, changes);
  }

  /** Restarts the watch of a directory, and reports its contents. The watch starts first, so that no change is missed. */
  #scan(path: string, changes: FileChange[]): void {
    const known = this.#directories.get(path);
    // Close the old watch first. Otherwise Node.js would reuse it, although it may be of a deleted directory.
    known?.watcher?.close();
    const directory: Directory = { watcher: undefined, children: known?.children ?? new Map() };
    this.#directories.set(path, directory);
    let names: string[] = [];
    try {
      directory.watcher = watch(path, (event, name) =>
        this.#touch(join(path, name ?? ''), event === 'rename' || !name),
      );
      directory.watcher.on('error', () => this.#touch(path, true));
      names = readdirSync(path);
    } catch (error) {
      const advice = hasCode(error, 'ENOSPC')
        ? '; ignore more directories, or raise fs.inotify.max_user_watches'
        : '';
      if (!hasCode(error, 'ENOENT'))
        this.#options.onProblem(`cannot watch ${path}: ${messageOf(error)}${advice}`);
    }
    for (const child of new Set([...directory.children.keys(), ...names.map((name) => join(path, name))]))
      this.#examine(child, changes);
  }

  #remove(path: string, type: FileChange['type'], changes: FileChange[]): void {
    const directory = this.#directories.get(path);
    for (const [child, childType] of directory?.children ?? []) this.#remove(child, childType, changes);
    directory?.watcher?.close();
    this.#directories.delete(path);
    this.#directories.get(dirname(path))?.children.delete(path);
    changes.push({ path, type, isRemoved: true });
  }
}

function typeOf(path: string): FileChange['type'] | undefined {
  const stats = tryOrUndefined(() => lstatSync(path));
  if (stats?.isDirectory()) return 'directory';
  if (stats?.isSymbolicLink()) return 'link';
  return stats?.isFile() ? 'file' : undefined;
}

function existingDirectory(path: string): string {
  return tryOrUndefined(() => statSync(path).isDirectory()) ? path : existingDirectory(dirname(path));
}
