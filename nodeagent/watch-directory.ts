/**
 * Watches a directory with inotify. This can fail, because the kernel allows each user only a small number of
 * inotify instances, shared by all of the user's processes.
 */
import { type FSWatcher, watch } from 'node:fs';
import { tryOrUndefined } from '../lib/errors.ts';

/**
 * Watches the directory and returns the watcher. Returns undefined if the watch cannot be created, for
 * example because the inotify limit has been reached. The caller must then poll the directory instead.
 */
export function watchDirectory(
  directory: string,
  listener: (name: string | null) => void,
): FSWatcher | undefined {
  return tryOrUndefined(() => watch(directory, (_event, name) => listener(name)).on('error', () => {}));
}
