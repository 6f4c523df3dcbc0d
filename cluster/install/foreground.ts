/** A machine's processes for as long as a command runs: where there is no systemd, or in somebody's terminal. */

import { once } from 'node:events';
import { openSync } from 'node:fs';
import { join } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { isAlive } from '../host/process-identity.ts';
import type { Installation } from '../part.ts';
import { readParts } from '../supervisor.ts';
import type { MachineHome } from './machine-home.ts';
import { type SupervisedMachine, superviseMachine } from './supervised-machine.ts';

export interface ForegroundSetting {
  installation: Installation;
  isRoot: boolean;
  clock: Clock;
  /** Aborts on Ctrl-C. */
  signal: AbortSignal;
}

/**
 * Runs `body`, which calls `start` once machine.json is written; then waits for the signal. What was started ends with it,
 * and when the body fails.
 */
export async function inForeground(
  home: MachineHome,
  { signal, ...setting }: ForegroundSetting,
  body: (start: () => Promise<string>) => Promise<number>,
): Promise<number> {
  let machine: SupervisedMachine | undefined;
  const start = async (): Promise<string> => {
    const { supervisor } = await readParts(home);
    if (supervisor && isAlive(supervisor))
      throw new ApiError(
        'Conflict',
        `the processes of this machine run already, watched by process ${supervisor.pid}: end that first, or leave out --foreground`,
      );
    const logFile = openSync(join(home.logs, 'supervisor.log'), 'a');
    machine = superviseMachine(home, {
      ...setting,
      inForeground: true,
      hasLogs: true,
      logger: processLogger('supervisor', logFile),
    });
    process.on('SIGHUP', () => void machine?.reload());
    await machine.start();
    return `in the foreground, logs in ${home.logs}`;
  };
  const aborted = signal.aborted ? Promise.resolve() : once(signal, 'abort');
  try {
    const code = await Promise.race([body(start), aborted.then(() => 0)]);
    if (code === 0) await aborted;
    return code;
  } finally {
    await machine?.end();
  }
}
