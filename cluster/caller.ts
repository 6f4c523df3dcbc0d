/**
 * What the commands that start and stop clusters need from the CLI process that calls them, such as terminal
 * output, environment variables and kubeconfig paths.
 */
import { homedir } from 'node:os';
import type { Clock } from '../lib/clock.ts';
import type { Output } from './output.ts';

export interface Caller {
  io: Output;
  clock: Clock;
  env: Readonly<Record<string, string | undefined>>;
  /** Aborts on Ctrl-C. */
  signal: AbortSignal;
  /** The paths of the user's kubeconfig files. Commands write to the first file. */
  kubeconfigFiles: readonly string[];
}

/** Returns two paths: `home` is the user's home directory, and `gantryHome` is $GANTRY_HOME, if set. */
export function homesOf({ env }: Caller): { home: string; gantryHome?: string } {
  const gantryHome = env['GANTRY_HOME'];
  return { home: homedir(), ...(gantryHome ? { gantryHome } : {}) };
}
