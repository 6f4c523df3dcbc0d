/** The end of what a supervisor has started, and of itself. Containers run on. */
import type { Clock } from '../lib/clock.ts';
import { terminate } from './host/process-identity.ts';
import type { SupervisedHome } from './part.ts';
import { readParts } from './supervisor.ts';

const graceMs = 5000;

/** The supervisor first, so that it starts nothing again; then the parts, last started first ended. Says how many. */
export async function endParts(home: Pick<SupervisedHome, 'partsFile'>, clock: Clock): Promise<string> {
  const { supervisor, parts } = await readParts(home);
  // One that ends with its parts has stopped watching them already.
  if (supervisor && supervisor.pid !== process.pid) await terminate(supervisor, graceMs, clock);
  const running = Object.entries((await readParts(home)).parts);
  const isAgent = ([name]: [string, unknown]): boolean => name.startsWith('node-');
  await Promise.all(running.filter(isAgent).map(([, part]) => terminate(part, graceMs, clock)));
  for (const [, part] of running.filter((entry) => !isAgent(entry)).reverse())
    await terminate(part, graceMs, clock);
  return `${Object.keys(parts).length} processes`;
}
