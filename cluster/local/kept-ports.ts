/**
 * The ports of a running cluster stay reserved (ports.ts), so that no other cluster takes one while the part that listens on it
 * is started again. `up` holds them until its parts listen; from then on the supervisor does.
 */
import type { Socket } from 'node:dgram';
import { claimUdpPort, isPortFree, listensOn } from '../host/ports.ts';
import { isAlive } from '../host/process-identity.ts';
import type { PartsRecord } from '../supervisor.ts';
import type { ClusterRecord } from './cluster-home.ts';

export class KeptPorts {
  readonly #sockets = new Map<number, Socket>();

  /** These and no others. Those that somebody else has reserved are tried again the next time. */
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

/** Those in the machine's own network, where other clusters have theirs. */
export function machinePorts({
  apiPort,
  schedulerMetricsPort,
  mesosPort,
  etcd,
  nodes,
}: ClusterRecord): number[] {
  return [
    apiPort,
    schedulerMetricsPort,
    mesosPort,
    ...etcd.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]),
    ...nodes.map(({ networkNamespace, port }) => (networkNamespace === undefined ? port : undefined)),
  ].filter((port) => port !== undefined);
}

/** Whether the part listens there, or nobody does and the port is kept for it. */
export async function partHasPort(
  { supervisor, parts }: PartsRecord,
  name: string,
  port: number,
): Promise<boolean> {
  const part = parts[name];
  const isRunning = part !== undefined && isAlive(part);
  if (await isPortFree(port)) return isRunning || (supervisor !== undefined && isAlive(supervisor));
  return isRunning && listensOn(part.pid, port) !== false;
}
