/** Process startup and shutdown helpers for the `main.ts` of the controllers, scheduler and node agent. */
import { messageOf } from './errors.ts';
import { collectWhenIdle } from './idle-collector.ts';

/** Resolves when the process receives SIGTERM or SIGINT. */
export function terminated(): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => resolve());
  });
}

/** Runs `main`. If it throws, prints the error message to stderr and exits with code 1. */
export function runProcess(main: () => Promise<void>): void {
  collectWhenIdle();
  main().catch((error: unknown) => {
    // Exit explicitly. Otherwise any background loops that have already started would keep the failed process
    // alive, and its supervisor would consider it healthy.
    const text = `${messageOf(error)}\n`;
    process.stderr.write(text, () => process.exit(1));
  });
}
