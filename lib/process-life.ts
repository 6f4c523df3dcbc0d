/** How a component's process begins and ends; shared by the `main.ts` of controllers, scheduler and node agent. */
import { messageOf } from './errors.ts';

/** Resolves when the process is asked to end. */
export function terminated(): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => resolve());
  });
}

/** Runs the process; what goes wrong is one line on standard error, and exit code 1. */
export function runProcess(main: () => Promise<void>): void {
  main().catch((error: unknown) => {
    // Loops that had begun would keep it alive, and whoever watches over it would take it for well.
    const text = `${messageOf(error)}\n`;
    process.stderr.write(text, () => process.exit(1));
  });
}
