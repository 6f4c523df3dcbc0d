/** The entry type shared by the tar and zip readers. */
import type { Header } from 'tar-stream';

export interface ArchiveEntry {
  path: string;
  /** `unknown` includes sparse files in GNU's old format, which tar-stream does not tell apart. */
  type: Header['type'] | 'sparse-file' | 'unknown';
  /** Permission bits only. */
  mode: number;
  size: number;
  linkPath: string;
  /** Streams the entry's contents. The caller does not have to read them. */
  body(): AsyncGenerator<Buffer>;
}

/** An archive is malformed or unsafe, or cannot be packed or unpacked as it is. */
export class ArchiveError extends Error {}

export function isFile({ type }: ArchiveEntry): boolean {
  return type === 'file' || type === 'contiguous-file';
}
