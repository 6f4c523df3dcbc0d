/** Stops a long-running command on Ctrl-C and prints a hint on how to resume it. */
import type { CommandContext } from './command.ts';

/**
 * Waits for `running` to resolve. If the user presses Ctrl-C first, prints `hint` and resolves without
 * waiting further. Ctrl-C does not cancel the work behind `running`, which ends only when the process exits.
 */
export function untilInterrupted(
  running: Promise<number>,
  { signal, io }: CommandContext,
  hint: string,
): Promise<number> {
  let onAbort = (): void => {};
  const interrupted = new Promise<number>((resolve) => {
    onAbort = () => {
      io.err(`\ninterrupted: ${hint}\n`);
      resolve(0);
    };
  });
  signal.addEventListener('abort', onAbort);
  return Promise.race([running, interrupted]).finally(() => signal.removeEventListener('abort', onAbort));
}
