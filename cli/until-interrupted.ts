/** Stops a long-running command on Ctrl-C and prints a hint on how to resume it. */
import type { CommandContext } from './command.ts';

/**
 * Resolves when `running` resolves, or on Ctrl-C after printing `hint`. Ctrl-C does not cancel `running`;
 * that work ends when the process exits.
 */
export function untilInterrupted(
  running: Promise<number>,
  { signal, io }: CommandContext,
  hint: string,
): Promise<number> {
  const interrupted = new Promise<number>((resolve) => {
    signal.addEventListener('abort', () => {
      io.err(`\ninterrupted: ${hint}\n`);
      resolve(0);
    });
  });
  return Promise.race([running, interrupted]);
}
