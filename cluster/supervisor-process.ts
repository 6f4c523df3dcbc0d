/** Runs a supervisor as the current process, for a local cluster or an installed machine. */
import type { Logger } from '../lib/logger.ts';
import { runProcess } from '../lib/process-lifecycle.ts';

export interface SupervisorLifecycle {
  /**
   * Starts the components, and writes this process's PID to parts.json. Install signal handlers before calling
   * this, because other processes may send signals as soon as the PID is in the file.
   */
  start: () => Promise<void>;
  /** Reads cluster.json or machine.json again, and updates the components to match it. */
  reload: () => Promise<void>;
  /** Stops supervising, and leaves the components running for the next supervisor. */
  handOver: () => Promise<void>;
  /** Stops supervising for good. On an installed machine, this also stops the components. */
  end: () => Promise<void>;
}

/** Starts the supervisor. SIGHUP reloads it, SIGUSR2 makes it hand over, and SIGTERM or SIGINT ends it. */
export function runSupervisor({ start, reload, handOver, end }: SupervisorLifecycle, logger: Logger): void {
  process.on('SIGHUP', () => {
    reload().catch((error: unknown) =>
      logger.error(
        { err: error },
        'failed to reload the configuration; the components keep running with the previous one',
      ),
    );
  });
  for (const [signal, stop] of Object.entries({ SIGTERM: end, SIGINT: end, SIGUSR2: handOver }))
    process.once(signal, () => {
      stop().then(
        () => process.exit(0),
        () => process.exit(1),
      );
    });
  runProcess(start);
}
