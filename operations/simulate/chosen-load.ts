/** The load that `gantry sim` is told to replay: a trace in a file, or one that is made up. */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Load, loads } from '../../scheduler/sim/elastic/loads.ts';
import { lastHours, parseTrace, type SimTask } from '../../scheduler/sim/trace.ts';
import { readTextFile } from '../text-file.ts';

export interface LoadChoice {
  traceFile?: string;
  /** A made-up load, by the word that `--load` has for it. */
  load?: string;
  /** Of made-up load; of a trace its last ones, or all of it. */
  hours?: number;
  cores: number;
  seed: number;
}

export interface NamedLoad {
  name: string;
  tasks: readonly SimTask[];
}

export const usualHours = 6;

/** Where machines fail: the share that never arrives, and how long the others live in the mean. */
export const failures = { lostArrivals: 0.1, lifeSeconds: 24 * 3600 };

const byWord = new Map<string, Load>([
  ['services', 'services by day'],
  ['batch', 'batch work'],
  ['bursts', 'bursts'],
  ['mixed', 'mixed'],
]);

/** Throws ApiError BadRequest that names the line of the file, or the loads that there are. */
export async function chosenLoad(choice: LoadChoice): Promise<NamedLoad> {
  const { traceFile, load = '', hours } = choice;
  if (traceFile !== undefined)
    return { name: traceFile, tasks: lastHours(parseTrace(await readTextFile(traceFile), traceFile), hours) };
  const name = byWord.get(load);
  if (name) return madeUpLoad(name, choice);
  const words = [...byWord.keys()].join(', ');
  throw new ApiError('BadRequest', `--load: there is no ${JSON.stringify(load)}: want ${words}`);
}

export function madeUpLoad(name: Load, { hours = usualHours, cores, seed }: LoadChoice): NamedLoad {
  return { name, tasks: loads[name]({ hours, cores, seed }) };
}
