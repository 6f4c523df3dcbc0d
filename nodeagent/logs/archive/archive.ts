/**
 * The log archive stores copies of logs so that they outlive their node. It is a directory shared by all
 * nodes or an S3-compatible bucket. Any file in it may have been written by another node.
 */
/** A store of named files. Names are relative paths whose components the caller has validated. */
export interface LogArchive {
  /** Writes a file, replacing any existing file with that name. */
  put(name: string, bytes: Buffer): Promise<void>;
  /**
   * Returns the sorted names that start with `prefix`, which must end in a slash. A missing directory gives
   * an empty list.
   */
  list(prefix: string): Promise<string[]>;
  get(name: string): Promise<Buffer>;
}
