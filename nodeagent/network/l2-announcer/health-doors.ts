/**
 * Serves the healthCheckNodePort of Services with `externalTrafficPolicy: Local`, which reports to load
 * balancers whether this node has local endpoints. Responses use kube-proxy's format.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { EndpointSlice, Service } from '../../../api/kinds/resources.ts';
import { hasHealthPort } from '../../../api/kinds/services/node-ports.ts';
import type { Logger } from '../../../lib/logger.ts';
import { isReady } from '../../dns/zone.ts';
import { familyWords, ofFamily } from '../ip-family.ts';

export interface HealthDoorsOptions {
  node: string;
  /** The node address to listen on. A dual-stack node has one instance per address. */
  nodeAddress: string;
  logger: Logger;
}

interface Door {
  server: Server;
  service: { namespace: string; name: string };
  localEndpoints: number;
}

type SlicesOf = (namespace: string, service: string) => readonly EndpointSlice[];

export class HealthDoors {
  readonly #options: HealthDoorsOptions;
  readonly #doors = new Map<number, Door>();

  constructor(options: HealthDoorsOptions) {
    this.#options = options;
  }

  /**
   * Opens and closes health check servers to match the Services. A port that is in use does not affect the
   * others, and is retried on the next change.
   */
  async follow(services: readonly Service[], slicesOf: SlicesOf): Promise<void> {
    const wanted = new Map(
      services.flatMap(({ metadata: { namespace = '', name }, spec }) =>
        hasHealthPort(spec) && spec.healthCheckNodePort
          ? [[spec.healthCheckNodePort, { namespace, name }] as const]
          : [],
      ),
    );
    for (const port of this.#doors.keys()) if (!wanted.has(port)) this.#close(port);
    for (const [port, service] of wanted) {
      const localEndpoints = this.#count(slicesOf(service.namespace, service.name));
      const door = this.#doors.get(port) ?? (await this.#open(port));
      if (door) Object.assign(door, { service, localEndpoints });
    }
  }

  stop(): void {
    for (const port of this.#doors.keys()) this.#close(port);
  }

  #count(slices: readonly EndpointSlice[]): number {
    const own = slices.flatMap(({ endpoints }) =>
      endpoints.filter((endpoint) => endpoint.nodeName === this.#options.node && isReady(endpoint)),
    );
    const { family } = familyWords(this.#options.nodeAddress);
    const addresses = own.flatMap((endpoint) => endpoint.addresses);
    return new Set(ofFamily(addresses, family)).size;
  }

  async #open(port: number): Promise<Door | undefined> {
    const { nodeAddress, logger } = this.#options;
    const door: Door = { server: createServer(), service: { namespace: '', name: '' }, localEndpoints: 0 };
    door.server.on('request', (_request, response) => {
      const { service, localEndpoints } = door;
      const headers = {
        'content-type': 'application/json',
        'x-load-balancing-endpoint-weight': String(localEndpoints),
      };
      response.writeHead(localEndpoints > 0 ? 200 : 503, headers);
      response.end(JSON.stringify({ service, localEndpoints, serviceProxyHealthy: true }));
    });
    try {
      door.server.listen({ host: nodeAddress, port });
      await once(door.server, 'listening');
    } catch (error) {
      logger.warn(
        { port, err: error },
        "failed to listen on a Service's healthCheckNodePort; load balancer health checks of this node will fail",
      );
      return undefined;
    }
    this.#doors.set(port, door);
    return door;
  }

  #close(port: number): void {
    const server = this.#doors.get(port)?.server;
    this.#doors.delete(port);
    server?.close();
    server?.closeAllConnections();
  }
}
