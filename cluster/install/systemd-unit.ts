/**
 * Generates the single systemd unit that runs all of a machine's components and sends their output to the
 * journal.
 */
import { join } from 'node:path';
import { allocatorVariables, type Installation, runtimeFlags } from '../component.ts';
import type { MachineDirectories } from './machine-home.ts';

export const unitName = 'gantry.service';
export const unitFile = `/etc/systemd/system/${unitName}`;

/** Returns the arguments with which Node.js runs the supervisor. */
export function supervisorArguments({ config, data, run }: MachineDirectories, dist: string): string[] {
  return [...runtimeFlags.supervisor, join(dist, 'cluster/machines/main.js'), config, data, run];
}

/**
 * Returns the unit file's contents. With `KillMode=process`, systemd signals only the supervisor, so stopping
 * the unit stops the components but not the containers.
 */
export function unitText(directories: MachineDirectories, { node, dist }: Installation): string {
  const words = [node, ...supervisorArguments(directories, dist)];
  const variables = Object.entries(allocatorVariables).map((pair) => pair.join('='));
  return `[Unit]
Description=Gantry on this machine
Wants=network-online.target
After=network-online.target

[Service]
ExecStart=${words.map(quoted).join(' ')}
ExecReload=/bin/kill -HUP $MAINPID
Environment=${variables.join(' ')}
KillMode=process
Restart=always
RestartSec=1
Delegate=yes
TasksMax=infinity
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
`;
}

function quoted(word: string): string {
  const escaped = word.replaceAll('%', '%%').replaceAll('$', '$$$$');
  return /[\s"'\\]/.test(word) ? `"${escaped.replace(/["\\]/g, '\\$&')}"` : escaped;
}
