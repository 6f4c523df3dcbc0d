/** Types for interactive sessions with a container: exec and attach. */
import type { Readable, Writable } from 'node:stream';
import type { TerminalSize } from '../../lib/terminal/terminal.ts';

export interface ExecEnd {
  exitCode: number;
  /** The reason that the command could not be started. */
  why?: string;
}

/** The exit code that shells use for a command that could not be run. */
export const couldNotRun = 127;

/** A running command, as seen by an exec or attach stream. */
export interface Command {
  stdin: Writable | null;
  stdout: Readable;
  stderr: Readable;
  /** Resolves when the command exits. Its output may not have been fully read yet. */
  exited: Promise<ExecEnd>;
  kill(): Promise<void>;
  resize(size: TerminalSize): Promise<void>;
}

/**
 * A client attached to a running container. The container never blocks on the client, and keeps running after
 * the client detaches.
 */
export interface Attachment {
  /** Writes to the container's standard input. Null if the client may not write to it. */
  stdin: Writable | null;
  /**
   * Live streams of the container's output, starting at the time of the attach. Only the `cri` driver
   * provides them. With other drivers, the caller must follow the container's log instead.
   */
  output?: Pick<Command, 'stdout' | 'stderr'> & { ended: Promise<void> };
  /** Resizes the container's terminal. */
  resize(size: TerminalSize): Promise<void>;
  leave(): Promise<void>;
}
