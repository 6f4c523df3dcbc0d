/** Checks that a machine that is to use WireGuard can create its device. Some rented containers cannot. */
import { open } from 'node:fs/promises';
import { succeeds } from '../../lib/succeeds.ts';
import { meshOf } from '../install/machine-home.ts';
import { type Finding, findingsOf } from './finding.ts';
import { type Host, query } from './host.ts';

const { failure } = findingsOf('wireguard');

export async function checkTunnelDevice({ machine, runsAsRoot }: Host): Promise<Finding[]> {
  if (!meshOf(machine) || !runsAsRoot) return [];
  if (await succeeds(open('/dev/net/tun', 'r+').then((file) => file.close()))) return [];
  // The device disappears with its network namespace. The exit code 127 means that `ip` is not installed yet.
  const { exitCode } = await query('unshare', '--net', 'ip', 'link', 'add', 'probe', 'type', 'wireguard');
  if (exitCode === 0 || exitCode === 127) return [];
  return [
    failure(
      'this machine is to use WireGuard, but has neither the kernel module wireguard nor /dev/net/tun',
      "run 'modprobe wireguard' or 'modprobe tun', or ask your provider to enable TUN; a new cluster can do without encryption with 'gantry server --no-wireguard'",
    ),
  ];
}
