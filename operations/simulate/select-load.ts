/** Selects the workload that `gantry sim` replays: a trace file or a synthetic load. */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Load, loads } from '../../scheduler/sim/elastic/loads.ts';
import { lastHours, type SimTask } from '../../scheduler/sim/trace.ts';
import type { WarningHandler } from '../warnings.ts';
import { readTraceFile } from './input-files.ts';

export interface LoadChoice {
  traceFile?: string;
  /** The name of the synthetic workload to simulate, as passed to `--load`. */
  load?: string;
  /**
   * The duration of the simulated load in hours. A synthetic load is generated with this duration. If the
   * load comes from a trace file, only this many hours at the end of the trace are used. By default, the
   * whole trace is used.
   */
  hours?: number;
  cores: number;
  seed: number;
  onWarning?: WarningHandler;
}

export interface NamedLoad {
  name: string;
  tasks: readonly SimTask[];
}

export const defaultHours = 6;

/**
 * The simulated machine failures. `lostArrivals` is the fraction of requested machines that never join the
 * cluster. `lifeSeconds` is the mean time until a machine that has joined fails.
 */
export const failures = { lostArrivals: 0.1, lifeSeconds: 24 * 3600 };

const byWord = new Map<string, Load>([
  ['services', 'services by day'],
  ['batch', 'batch work'],
  ['bursts', 'bursts'],
  ['mixed', 'mixed'],
]);

/**
 * Reads the trace or generates the synthetic load. Throws ApiError BadRequest for an invalid trace line or an
 * unknown load name.
 */
export async function chosenLoad(choice: LoadChoice): Promise<NamedLoad> {
  const { traceFile, load = '', hours } = choice;
  if (traceFile !== undefined)
    return { name: traceFile, tasks: lastHours(await readTraceFile(traceFile, choice.onWarning), hours) };
  const name = byWord.get(load);
  if (name) return syntheticLoad(name, choice);
  const words = [...byWord.keys()].join(', ');
  throw new ApiError(
    'BadRequest',
    `--load: unknown synthetic workload ${JSON.stringify(load)}; use one of ${words}`,
  );
}

export function syntheticLoad(name: Load, { hours = defaultHours, cores, seed }: LoadChoice): NamedLoad {
  return { name, tasks: loads[name]({ hours, cores, seed }) };
}
