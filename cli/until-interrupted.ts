/** Ends a long command on Ctrl-C with a hint on how to resume it. */
import type { CommandContext } from './command.ts';

/** The process ends with this command, so what is still under way ends there. */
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
