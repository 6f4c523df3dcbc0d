/**
 * Starts this machine's supervisor through systemd, or as a background process where systemd is unavailable.
 * A supervisor that is already running is signaled to reload machine.json.
 */

import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { execa } from 'execa';
import type { Clock } from '../../lib/clock.ts';
import { growingInterval, poll } from '../../lib/poll.ts';
import type { Installation } from '../component.ts';
import { isAlive, signal } from '../host/process-identity.ts';
import { readComponents } from '../supervisor.ts';
import { reloadSupervisor, spawnSupervisor, stopComponents } from '../supervisor-control.ts';
import { installationOf } from './machine-components.ts';
import { defaultDirectories, type MachineHome, readMachine } from './machine-home.ts';
import { supervisorArguments, unitFile, unitName, unitText } from './systemd-unit.ts';

export interface StartSetting {
  installation: Installation;
  clock: Clock;
}

/**
 * Starts the supervisor, or reloads it if it is already running. Returns text that tells the user whether it
 * runs under systemd or as a background process.
 */
export async function startMachine(
  home: MachineHome,
  { installation: own, clock }: StartSetting,
): Promise<string> {
  const installation = installationOf(await readMachine(home), own);
  const isByUnit = usesSystemd(home);
  if (isByUnit) await writeUnit(home, installation);
  if (!(await reloadSupervisor(home))) {
    const command = { node: installation.node, args: supervisorArguments(home, installation.dist) };
    if (isByUnit) await execa('systemctl', ['enable', '--now', unitName]);
    else await spawnSupervisor(home, command, clock);
  }
  return isByUnit ? `systemd's ${unitName}` : `running in the background; logs are in ${home.logs}`;
}

/**
 * Returns whether systemd runs this machine's supervisor. Machines with a non-default config directory, such
 * as those in tests, never use systemd.
 */
export function usesSystemd({ config }: MachineHome): boolean {
  const isRoot = process.getuid?.() === 0;
  return isRoot && config === defaultDirectories.config && existsSync('/run/systemd/system');
}

async function writeUnit(home: MachineHome, installation: Installation): Promise<void> {
  await writeFile(unitFile, unitText(home, installation));
  await execa('systemctl', ['daemon-reload']);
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
  // Update the systemd unit before telling the supervisor to exit, because systemd restarts the supervisor
  // immediately.
  if (usesSystemd(home)) await writeUnit(home, installation);
  signal(supervisor, 'SIGUSR2');
  await poll(() => !isAlive(supervisor), { clock, intervalMs: growingInterval(10) });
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
