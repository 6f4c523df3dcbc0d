/** Stops a supervisor and the components that it started. Containers keep running. */
import { rm } from 'node:fs/promises';
import type { Clock } from '../lib/clock.ts';
import type { SupervisedHome } from './component.ts';
import { terminate } from './host/process-identity.ts';
import { readComponents } from './supervisor.ts';

const graceMs = 5000;

/**
 * Stops the supervisor first, so that it restarts nothing, then the node agents, then the other components in
 * reverse start order. Returns a summary such as "5 processes".
 */
export async function stopComponents(
  home: Pick<SupervisedHome, 'partsFile' | 'heartbeats'>,
  clock: Clock,
): Promise<string> {
  const { supervisor, parts } = await readComponents(home);
  // Terminate the supervisor first, so that it cannot restart the components. Skip this if the current
  // process is the supervisor, which has already stopped restarting them.
  if (supervisor && supervisor.pid !== process.pid) await terminate(supervisor, graceMs, clock);
  const running = Object.entries((await readComponents(home)).parts);
  const isAgent = ([name]: [string, unknown]): boolean => name.startsWith('node-');
  await Promise.all(running.filter(isAgent).map(([, part]) => terminate(part, graceMs, clock)));
  for (const [, part] of running.filter((entry) => !isAgent(entry)).reverse())
    await terminate(part, graceMs, clock);
  await rm(home.heartbeats, { recursive: true, force: true });
  return `${Object.keys(parts).length} processes`;
}
