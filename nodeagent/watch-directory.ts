/**
 * Watches a directory with inotify. This can fail, because the kernel allows each user only a small number of
 * inotify instances, shared by all of the user's processes.
 */
import { type FSWatcher, watch } from 'node:fs';

/**
 * Returns the watcher, or undefined if it cannot be created (as when the inotify limit is reached). The
 * caller must then poll.
 */
export function watchDirectory(
  directory: string,
  listener: (name: string | null) => void,
): FSWatcher | undefined {
  try {
    return watch(directory, (_event, name) => listener(name)).on('error', () => {});
  } catch {
    return undefined;
  }
}
