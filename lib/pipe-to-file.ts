/** Streams data into a file that the caller can safely remove after a failure. */
import { createWriteStream } from 'node:fs';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';

export interface PipeOptions {
  /** Transforms the data before it is written. */
  through?: Duplex | ((chunks: AsyncIterable<Buffer>) => AsyncIterable<Buffer>);
  flags?: string;
  flush?: boolean;
  mode?: number;
}

/**
 * Settles only after the file is closed. `pipeline` alone can reject while the file is still being opened, and the
 * file would then appear after the caller has cleaned up.
 */
export async function pipeToFile(
  source: AsyncIterable<unknown>,
  path: string,
  { through, ...options }: PipeOptions = {},
): Promise<void> {
  const file = createWriteStream(path, options);
  const closed = new Promise<void>((resolve) => file.once('close', resolve));
  try {
    await (through ? pipeline(source, through as Duplex, file) : pipeline(source, file));
  } finally {
    file.destroy();
    await closed;
  }
}
