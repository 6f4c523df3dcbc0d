/** The entry type shared by the tar and zip readers. */
import type { Header } from 'tar-stream';

/** The limit for names and link targets, which the readers hold in memory. */
export const maxNameBytes = 64 * 1024;

export interface ArchiveEntry {
  path: string;
  /**
   * The entry type. Sparse files in the old GNU format are reported as `unknown`, because tar-stream does not
   * recognize them.
   */
  type: Header['type'] | 'sparse-file' | 'unknown';
  /** The entry's file mode. It contains only the permission bits. */
  mode: number;
  size: number;
  linkPath: string;
  /** Streams the entry's contents. The caller does not have to read them. */
  body(): AsyncGenerator<Buffer>;
}

/** The error for an archive that is malformed or unsafe, or that cannot be packed or unpacked. */
export class ArchiveError extends Error {}

export function isFile({ type }: ArchiveEntry): boolean {
  return type === 'file' || type === 'contiguous-file';
}
