/** Lets a command start, reload and stop the supervisor, which is another process. */
import { openSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { Clock } from '../lib/clock.ts';
import { outputTo } from '../lib/output-to.ts';
import { growingInterval, poll } from '../lib/poll.ts';
import { allocatorVariables, isAgentComponent, logFileOf, type SupervisedHome } from './component.ts';
import { isAlive, signal, terminate } from './host/process-identity.ts';
import { readComponents, type SupervisorIdentity } from './supervisor.ts';

type Home = Pick<SupervisedHome, 'partsFile'>;

const graceMs = 5000;

export async function runningSupervisor(home: Home): Promise<SupervisorIdentity | undefined> {
  const { supervisor } = await readComponents(home);
  return supervisor && isAlive(supervisor) ? supervisor : undefined;
}

/** Tells the supervisor to read cluster.json or machine.json again. Returns false if no supervisor is running. */
export async function reloadSupervisor(home: Home): Promise<boolean> {
  const { supervisor } = await readComponents(home);
  return supervisor !== undefined && signal(supervisor, 'SIGHUP');
}

/** Starts a supervisor as a background process, and waits until it has started the components or has exited. */
export async function spawnSupervisor(
  home: Home & Pick<SupervisedHome, 'logs'>,
  { node, args }: { node: string; args: readonly string[] },
  clock: Clock,
): Promise<void> {
  const { execa } = await import('execa');
  const log = openSync(logFileOf(home, 'supervisor'), 'a');
  const options = { detached: true, reject: false, stdio: outputTo(log), cwd: '/', env: allocatorVariables };
  const child = execa(node, args, options).nodeChildProcess;
  child.unref();
  const isSettled = async (): Promise<boolean> =>
    child.pid === undefined ||
    (child.exitCode ?? child.signalCode) !== null ||
    (await runningSupervisor(home))?.pid === child.pid;
  await poll(isSettled, { clock, intervalMs: growingInterval(10) });
}

/**
 * Stops the supervisor first, so that it restarts nothing, then the node agents, then the other components in
 * reverse start order. Containers keep running. Returns a summary such as "5 processes".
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
  const isAgent = ([name]: [string, unknown]): boolean => isAgentComponent(name);
  await Promise.all(running.filter(isAgent).map(([, part]) => terminate(part, graceMs, clock)));
  for (const [, part] of running.filter((entry) => !isAgent(entry)).reverse())
    await terminate(part, graceMs, clock);
  await rm(home.heartbeats, { recursive: true, force: true });
  return `${Object.keys(parts).length} processes`;
}
