/** The file paths and process ID of the containerd instance that the node agent manages. */
import { join } from 'node:path';
import { readStateSync } from '../../../lib/state-file.ts';
import type { ProcessId } from '../process-id.ts';

export interface ContainerdDirectories {
  rootDirectory: string;
  /**
   * The directory for runtime state. Its path must be short, because Unix socket paths are limited to 108
   * characters.
   */
  runDirectory: string;
}

/**
 * Returns the most recently started containerd process, which may have exited. Returns undefined if none was
 * started since boot.
 */
export function knownContainerd(place: ContainerdDirectories): ProcessId | undefined {
  return readStateSync(processFile(place));
}

export function processFile({ runDirectory }: ContainerdDirectories): string {
  return join(homeOf(runDirectory), 'process.json');
}

export function logOf({ rootDirectory }: ContainerdDirectories): string {
  return join(rootDirectory, 'containerd', 'containerd.log');
}

export function homeOf(runDirectory: string): string {
  return join(runDirectory, 'containerd');
}

export function socketOf(runDirectory: string): string {
  return join(homeOf(runDirectory), 'sock');
}
