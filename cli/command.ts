/**
 * What a command is: a row of the command table (name, arguments, flags) and a function in a module that
 * is loaded only when the command runs.
 */

import type { Clock } from '../lib/clock.ts';
import type { Output } from '../lib/terminal/output.ts';
import type { Terminal } from '../lib/terminal/terminal.ts';
import type { CommandFlag } from './command-flags.ts';
import type { GlobalOptions, Session } from './session.ts';

/** What a command sees of the world. */
export interface CommandContext {
  io: Output;
  clock: Clock;
  env: Readonly<Record<string, string | undefined>>;
  /** Aborts on Ctrl-C. */
  signal: AbortSignal;
  stdin(): Promise<Buffer>;
  /** The standard streams as bytes. */
  terminal: Terminal;
  /** Connects to the cluster of the current context, once. */
  session(): Promise<Session>;
  /** Files of the kubeconfig: `--kubeconfig`, $KUBECONFIG or ~/.kube/config; the first one is written to. */
  kubeconfigFiles: readonly string[];
  /** Gives the command so long to end after Ctrl-C; it has half a second otherwise. */
  endsWithin(ms: number): void;
}

/** Runs a command; resolves with its exit code. `options` are commander's parsed flags. */
export type CommandFunction<Options = never> = (
  context: CommandContext,
  args: string[],
  options: Options & GlobalOptions,
) => Promise<number>;

export interface CommandRow {
  /** One word, or two for a command of a group (`image load`). */
  name: string;
  /** As commander reads them: `<file>`, `[name...]`. */
  arguments?: string;
  summary: string;
  /** Shown after the flags in `--help`. */
  examples?: string;
  flags?: readonly CommandFlag[];
  aliases?: readonly string[];
  /** What the name of its group alone does. */
  isDefault?: true;
  /** The section of `gantry --help` it is listed in. */
  section?: string;
  load: () => Promise<CommandFunction>;
}
