/**
 * Where copies of logs are put, so that they outlast the node: files by name, in a directory that all nodes share or in a bucket of an
 * S3-compatible store. Whatever is read there may have been written by another node.
 */
/** Names are relative paths of checked parts. */
export interface Archive {
  /** Replaces what is there. */
  put(name: string, bytes: Buffer): Promise<void>;
  /** All names that begin with `prefix`, which ends in a slash, in order; none where there is no such directory. */
  list(prefix: string): Promise<string[]>;
  get(name: string): Promise<Buffer>;
}
