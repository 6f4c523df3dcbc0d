/** The file in which the process that forwards host ports tells the commands what it has opened. */
import { join } from 'node:path';
import type { HostPort } from '../../../api/kinds/services/host-ports.ts';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import { readJson } from '../../host/json-file.ts';
import { listenerOn } from '../../host/ports.ts';
import type { ClusterHome } from '../cluster-home.ts';

export const hostPortsComponent = 'host-ports';

export interface PortState {
  namespace: string;
  service: string;
  /** What the port is open for, unless a Service's annotation names it. Such a port yields to one that is named. */
  automatic?: 'Ingress' | 'LoadBalancer';
  wanted: HostPort;
  /** The port that is open on the machine. Unset if there is a problem. */
  port?: number;
  problem?: string;
}

export const portStatesFile = ({ runDirectory }: ClusterHome): string =>
  join(runDirectory, 'host-ports.json');

export async function readPortStates(home: ClusterHome): Promise<PortState[]> {
  return (await readJson<PortState[]>(portStatesFile(home))) ?? [];
}

/** Returns whether two entries cannot be open at the same time. */
export function conflicts(left: HostPort, right: HostPort): boolean {
  if (left.hostPort !== right.hostPort || left.protocol !== right.protocol) return false;
  const addressesOf = ({ ip }: HostPort): string[] => (ip === undefined ? ['127.0.0.1', '::1'] : [ip]);
  const covers = (one: string, other: string): boolean =>
    one === other || one === (other.includes(':') ? '::' : '0.0.0.0');
  return addressesOf(left).some((one) =>
    addressesOf(right).some((other) => covers(one, other) || covers(other, one)),
  );
}

/** Returns the open port of the cluster that is in the way of `wanted`, if there is one. */
export function holderOf(wanted: HostPort, states: readonly PortState[]): PortState | undefined {
  return states.find(
    ({ port, wanted: other }) => port !== undefined && conflicts(wanted, { ...other, hostPort: port }),
  );
}

/** Says why a port could not be opened. */
export function portProblem(wanted: HostPort, error: unknown, holder: PortState | undefined): string {
  const { ip = 'localhost', hostPort, protocol } = wanted;
  const port = `port ${hostPort}/${protocol} of ${ip}`;
  if (hasCode(error, 'EADDRNOTAVAIL')) return `${ip} is not an address of this machine`;
  if (!hasCode(error, 'EADDRINUSE')) return `cannot open ${port}: ${messageOf(error)}`;
  if (holder) return `${port} is in use by the Service ${holder.service} in namespace ${holder.namespace}`;
  const listener = protocol === 'tcp' ? listenerOn(hostPort) : undefined;
  return `${port} is in use by ${listener ? `${listener.command} (process ${listener.pid})` : 'another program'}`;
}
