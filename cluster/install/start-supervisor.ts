/**
 * Starts this machine's supervisor through systemd, or as a background process where systemd is unavailable.
 * A supervisor that is already running is signaled to reload machine.json.
 */

import { existsSync, openSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Clock } from '../../lib/clock.ts';
import { outputTo } from '../../lib/output-to.ts';
import { pollPause } from '../../lib/poll-pause.ts';
import type { Installation } from '../component.ts';
import { isAlive, signal } from '../host/process-identity.ts';
import { stopComponents } from '../stop-components.ts';
import { readComponents } from '../supervisor.ts';
import { installationOf } from './machine-components.ts';
import { defaultDirectories, type MachineHome, readMachine } from './machine-home.ts';
import { supervisorArguments, unitFile, unitName, unitText } from './systemd-unit.ts';

const pollMs = 10;

export interface StartSetting {
  installation: Installation;
  clock: Clock;
}

/**
 * Starts the supervisor, the process that runs this machine's Gantry components. If it is already running,
 * reloads it instead. Returns text that tells the user whether the supervisor runs under systemd or as a
 * background process.
 */
export async function startMachine(
  home: MachineHome,
  { installation: own, clock }: StartSetting,
): Promise<string> {
  const installation = installationOf(await readMachine(home), own);
  const isByUnit = usesSystemd(home);
  if (isByUnit) await writeFile(unitFile, unitText(home, installation));
  const { supervisor } = await readComponents(home);
  if (!supervisor || !signal(supervisor, 'SIGHUP')) {
    if (isByUnit) await startUnit();
    else await startInBackground(home, { installation, clock });
  } else if (isByUnit) await execa('systemctl', ['daemon-reload']);
  return isByUnit ? `systemd's ${unitName}` : `running in the background; logs are in ${home.logs}`;
}

/**
 * Returns whether systemd runs this machine's supervisor, the process that starts and restarts Gantry's
 * components. Machines with a non-default config directory, such as those in tests, never use systemd.
 */
export function usesSystemd({ config }: MachineHome): boolean {
  const isRoot = process.getuid?.() === 0;
  return isRoot && config === defaultDirectories.config && existsSync('/run/systemd/system');
}

async function startUnit(): Promise<void> {
  await execa('systemctl', ['daemon-reload']);
  await execa('systemctl', ['enable', '--now', unitName]);
}

/**
 * Replaces the machine's supervisor, the process that runs Gantry's components, with the version from the
 * release that machine.json names. The components keep running. A supervisor that was started with
 * `--foreground` is not replaced; the user must restart it.
 */
export async function replaceSupervisor(home: MachineHome, clock: Clock): Promise<void> {
  const { supervisor } = await readComponents(home);
  const machine = await readMachine(home);
  if (!supervisor || supervisor.inForeground || !machine?.release) return;
  const installation = installationOf(machine, { node: process.execPath, dist: '' });
  if (usesSystemd(home)) {
    // Update the systemd unit before telling the supervisor to exit, because systemd restarts the supervisor
    // immediately.
    await writeFile(unitFile, unitText(home, installation));
    await execa('systemctl', ['daemon-reload']);
  }
  signal(supervisor, 'SIGUSR2');
  const pause = pollPause(clock, pollMs);
  while (isAlive(supervisor)) await pause();
  await startMachine(home, { installation, clock });
}

/** Stops the supervisor and its components until the next `startMachine`. Containers keep running. */
export async function stopMachine(home: MachineHome, clock: Clock): Promise<void> {
  if (usesSystemd(home) && existsSync(unitFile)) await execa('systemctl', ['stop', unitName]);
  await stopComponents(home, clock);
}

/** Stops, disables and deletes the systemd unit. Does nothing if it is not installed. */
export async function removeUnit(): Promise<void> {
  if (!existsSync(unitFile)) return;
  await execa('systemctl', ['disable', '--now', unitName]);
  await rm(unitFile, { force: true });
  await execa('systemctl', ['daemon-reload']);
}

async function startInBackground(home: MachineHome, { installation, clock }: StartSetting): Promise<void> {
  const { node, dist } = installation;
  const log = openSync(join(home.logs, 'supervisor.log'), 'a');
  const args = supervisorArguments(home, dist);
  const child = execa(node, args, { detached: true, reject: false, stdio: outputTo(log), cwd: '/' });
  child.unref();
  const isStarting = async (): Promise<boolean> =>
    child.pid !== undefined && child.exitCode === null && (await supervisorOf(home)) !== child.pid;
  const pause = pollPause(clock, pollMs);
  while (await isStarting()) await pause();
}

async function supervisorOf(home: MachineHome): Promise<number | undefined> {
  const { supervisor } = await readComponents(home);
  return supervisor && isAlive(supervisor) ? supervisor.pid : undefined;
}
