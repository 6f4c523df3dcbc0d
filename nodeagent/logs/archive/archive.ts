/**
 * The log archive stores copies of logs, so that the logs outlive their node. The archive is either an
 * S3-compatible bucket or a directory that all nodes share. Any file in it may have been written by another
 * node.
 */
/** A store of named files. Names are relative paths whose components the caller has validated. */
export interface LogArchive {
  /** Writes a file, replacing any existing file with that name. */
  put(name: string, bytes: Buffer): Promise<void>;
  /**
   * Lists all log files below a directory of the archive, as sorted paths relative to the archive's root.
   * `prefix` is the directory, and must end in a slash. The list is empty if the directory does not exist.
   */
  list(prefix: string): Promise<string[]>;
  get(name: string): Promise<Buffer>;
}
