/**
 * Reserves the ports of a running local cluster (see ports.ts). Otherwise another cluster could take a port
 * while the component that listens on it is restarting. `gantry up` holds the reservations until the
 * components are listening. After that, the supervisor holds them.
 */
import type { Socket } from 'node:dgram';
import { claimUdpPort, isPortFree, listensOn } from '../host/ports.ts';
import { isAlive } from '../host/process-identity.ts';
import type { ComponentsRecord } from '../supervisor.ts';
import { type ClusterRecord, controlPlanePorts } from './cluster-home.ts';
import { hostPortsComponent } from './host-ports/port-states.ts';

export class PortReservations {
  readonly #sockets = new Map<number, Socket>();

  /**
   * Reserves exactly these ports and releases all others. A port that another process has reserved is retried
   * on the next call.
   */
  async keep(ports: readonly number[]): Promise<void> {
    for (const [port, socket] of this.#sockets) {
      if (ports.includes(port)) continue;
      socket.close();
      this.#sockets.delete(port);
    }
    for (const port of ports) {
      const socket = this.#sockets.has(port) ? undefined : await claimUdpPort(port);
      if (socket) this.#sockets.set(port, socket);
    }
  }
}

/**
 * Returns the ports that the cluster uses in the host network namespace. These ports could conflict with
 * those of other clusters on this machine.
 */
export function machinePorts(record: ClusterRecord): number[] {
  const { schedulerMetricsPort, mesosPort, nodes } = record;
  return [
    ...controlPlanePorts(record),
    schedulerMetricsPort,
    mesosPort,
    ...nodes.map(({ networkNamespace, port }) => (networkNamespace === undefined ? port : undefined)),
  ].filter((port) => port !== undefined);
}

/**
 * Returns whether a rerun of `gantry up` can keep the port that the named component had before. It can in two
 * cases:
 * - That component is the process that listens on the port.
 * - Nothing listens on the port, but the component or its supervisor is running. The component may just be
 *   starting.
 */
export async function componentHasPort(
  { supervisor, parts }: ComponentsRecord,
  name: string,
  port: number,
): Promise<boolean> {
  const part = parts[name];
  const isRunning = part !== undefined && isAlive(part);
  if (await isPortFree(port)) return isRunning || (supervisor !== undefined && isAlive(supervisor));
  return isRunning && listensOn(part.pid, port) !== false;
}

/** Returns whether a rootless cluster's API port is open on the machine. Its relay exits if the port is taken. */
export function isRelayed({ parts }: ComponentsRecord): boolean {
  const relay = parts[hostPortsComponent];
  return relay !== undefined && isAlive(relay);
}
