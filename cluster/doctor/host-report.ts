/**
 * Lists what `gantry doctor --bundle` reads from this machine: facts about the host, and the settings, processes and
 * logs of an installed machine and of a local cluster. Keys, kubeconfigs, proxy settings and the audit log are never
 * opened.
 */
import { createReadStream } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { arch, availableParallelism, hostname, loadavg, release, totalmem, type, uptime } from 'node:os';
import { join } from 'node:path';
import { hasCode } from '../../lib/errors.ts';
import { readAll } from '../../lib/read-all.ts';
import type { SupervisedHome } from '../component.ts';
import { readJson } from '../host/json-file.ts';
import { isAlive } from '../host/process-identity.ts';
import type { MachineHome } from '../install/machine-home.ts';
import { usesSystemd } from '../install/start-supervisor.ts';
import { unitName } from '../install/systemd-unit.ts';
import { readComponents } from '../supervisor.ts';
import { query } from './host.ts';

/** Functions that read a text or a JSON value, by its path in the bundle. */
export type Sources = Record<string, () => Promise<unknown>>;
type Home = Omit<SupervisedHome, 'name'>;

const maxLogBytes = 2 * 1024 * 1024;
const maxJournalLines = 20_000;

const linuxSources: Sources = {
  'host/os-release.txt': () => readFile('/etc/os-release', 'utf8'),
  'host/meminfo.txt': () => readFile('/proc/meminfo', 'utf8'),
  'host/cgroups.txt': () => readFile('/proc/cgroups', 'utf8'),
  'host/disks.txt': () => outputOf('df', '-lkT', '-x', 'overlay', '-x', 'tmpfs'),
  'host/addresses.txt': () => outputOf('ip', '-details', 'address'),
  'host/routes.txt': () => outputOf('ip', 'route', 'show', 'table', 'all'),
};

export async function hostSources(machine: MachineHome, local: Home | undefined): Promise<Sources> {
  const isInstalled = await hasRecord(machine);
  const journal = [
    '--unit',
    unitName,
    '--lines',
    String(maxJournalLines),
    '--output',
    'short-iso',
    '--no-pager',
  ];
  return {
    'host/system.json': async () => ({
      hostname: hostname(),
      kernel: `${type()} ${release()} ${arch()}`,
      cpus: availableParallelism(),
      memoryBytes: totalmem(),
      load: loadavg(),
      uptimeSeconds: uptime(),
    }),
    ...(process.platform === 'linux' && linuxSources),
    ...(isInstalled && (await componentSources('machine', machine))),
    // A failed installation may have written to the journal without leaving a record.
    ...(usesSystemd(machine) && { 'machine/logs/journal.log': () => outputOf('journalctl', ...journal) }),
    ...(local && (await hasRecord(local)) && (await componentSources('local-cluster', local))),
  };
}

/** A record that the user may not read counts, so that the bundle lists it as missing. */
function hasRecord({ recordFile }: Home): Promise<boolean> {
  return readFile(recordFile).then(
    () => true,
    (error: unknown) => !hasCode(error, 'ENOENT', 'ENOTDIR'),
  );
}

async function componentSources(directory: string, home: Home): Promise<Sources> {
  const sources: Sources = {
    [`${directory}/settings.json`]: () => readJson(home.recordFile),
    [`${directory}/components.json`]: async () => {
      const { supervisor, parts } = await readComponents(home);
      return Object.entries({ ...(supervisor && { supervisor }), ...parts }).map(([name, component]) => ({
        name,
        isRunning: isAlive(component),
        ...component,
      }));
    },
  };
  try {
    for (const name of await readdir(home.logs))
      if (name.endsWith('.log') && !name.startsWith('audit'))
        sources[`${directory}/logs/${name}`] = () => lastLines(join(home.logs, name));
  } catch (error) {
    sources[`${directory}/logs/`] = () => Promise.reject(error);
  }
  return sources;
}

/** Returns the end of a log. A line that is cut is dropped, because a part of a credential is not recognizable. */
async function lastLines(path: string): Promise<string> {
  const start = Math.max(0, (await stat(path)).size - maxLogBytes);
  const text = String(await readAll(createReadStream(path, { start, end: start + maxLogBytes - 1 })));
  return start === 0 ? text : text.replace(/^[^\n]*\n?/, '');
}

async function outputOf(program: string, ...args: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await query(program, ...args);
  if (exitCode !== 0 && stdout === '') throw new Error(`${program} failed: ${stderr.trim() || 'no output'}`);
  return stdout;
}
