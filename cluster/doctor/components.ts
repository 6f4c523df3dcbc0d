/** Checks that the components of an installed machine run. */
import { isAlive } from '../host/process-identity.ts';
import { machineComponents } from '../install/machine-components.ts';
import { usesSystemd } from '../install/start-supervisor.ts';
import { readComponents } from '../supervisor.ts';
import { type Finding, findingsOf } from './finding.ts';
import type { Host } from './host.ts';

const { ok, failure } = findingsOf('components');

export async function checkComponents({ home, known, runsAsRoot }: Host): Promise<Finding[]> {
  if (!known) return [];
  const options = { installation: { node: '', dist: '' }, isRoot: runsAsRoot, hasLogs: false };
  const names = ['supervisor', ...machineComponents(home, known, options).map(({ name }) => name)];
  const { supervisor, parts } = await readComponents(home);
  const stopped = names.filter((name) => {
    const running = name === 'supervisor' ? supervisor : parts[name];
    return !running || !isAlive(running);
  });
  if (stopped.length === 0) return [ok(`running: ${names.join(', ')}`)];
  const logs = usesSystemd(home) ? "'journalctl -u gantry'" : `the logs in ${home.logs}`;
  return [
    failure(
      `not running: ${stopped.join(', ')}`,
      `run 'gantry ${known.server ? 'server' : 'join'}' to start them; if they stop again, see ${logs}`,
    ),
  ];
}
