/**
 * Serves the healthCheckNodePort of each Service that has `externalTrafficPolicy: Local`. Load balancers
 * query this port to learn whether the Service has endpoints on this node. Responses use kube-proxy's format.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { EndpointSlice, Service } from '../../../api/kinds/resources.ts';
import { hasHealthPort } from '../../../api/kinds/services/node-ports.ts';
import { withTraffic } from '../../../api/kinds/services/traffic-share.ts';
import type { Logger } from '../../../lib/logger.ts';
import { isReady } from '../../dns/zone.ts';
import { familySyntax, ofFamily } from '../ip-family.ts';

export interface HealthCheckServersOptions {
  node: string;
  /**
   * The node address to listen on. A dual-stack node has a separate `HealthCheckServers` object for each of
   * its addresses.
   */
  nodeAddress: string;
  logger: Logger;
}

interface HealthCheckServer {
  server: Server;
  service: { namespace: string; name: string };
  localEndpoints: number;
}

type SlicesOf = (namespace: string, service: string) => readonly EndpointSlice[];

export class HealthCheckServers {
  readonly #options: HealthCheckServersOptions;
  readonly #servers = new Map<number, HealthCheckServer>();

  constructor(options: HealthCheckServersOptions) {
    this.#options = options;
  }

  /**
   * Starts and stops health check servers, so that each Service with a `healthCheckNodePort` has one. If a
   * port is already in use, the other servers still start, and the port is tried again on the next change.
   */
  async follow(services: readonly Service[], slicesOf: SlicesOf): Promise<void> {
    const wanted = new Map(
      services.flatMap(({ metadata: { namespace = '', name }, spec }) =>
        hasHealthPort(spec) && spec.healthCheckNodePort
          ? [[spec.healthCheckNodePort, { namespace, name }] as const]
          : [],
      ),
    );
    for (const port of this.#servers.keys()) if (!wanted.has(port)) this.#close(port);
    for (const [port, service] of wanted) {
      const localEndpoints = this.#count(slicesOf(service.namespace, service.name));
      const healthCheck = this.#servers.get(port) ?? (await this.#open(port));
      if (healthCheck) Object.assign(healthCheck, { service, localEndpoints });
    }
  }

  get ports(): number[] {
    return [...this.#servers.keys()];
  }

  stop(): void {
    for (const port of this.#servers.keys()) this.#close(port);
  }

  #count(slices: readonly EndpointSlice[]): number {
    const own = slices.flatMap(({ endpoints }) =>
      endpoints.filter((endpoint) => endpoint.nodeName === this.#options.node && isReady(endpoint)),
    );
    const { family } = familySyntax(this.#options.nodeAddress);
    const addresses = withTraffic(own).flatMap((endpoint) => endpoint.addresses);
    return new Set(ofFamily(addresses, family)).size;
  }

  async #open(port: number): Promise<HealthCheckServer | undefined> {
    const { nodeAddress, logger } = this.#options;
    const healthCheck: HealthCheckServer = {
      server: createServer(),
      service: { namespace: '', name: '' },
      localEndpoints: 0,
    };
    healthCheck.server.on('request', (_request, response) => {
      const { service, localEndpoints } = healthCheck;
      const headers = {
        'content-type': 'application/json',
        'x-load-balancing-endpoint-weight': String(localEndpoints),
      };
      response.writeHead(localEndpoints > 0 ? 200 : 503, headers);
      response.end(JSON.stringify({ service, localEndpoints, serviceProxyHealthy: true }));
    });
    try {
      healthCheck.server.listen({ host: nodeAddress, port });
      await once(healthCheck.server, 'listening');
    } catch (error) {
      logger.warn(
        { port, err: error },
        "failed to listen on a Service's healthCheckNodePort; load balancer health checks of this node will fail",
      );
      return undefined;
    }
    this.#servers.set(port, healthCheck);
    return healthCheck;
  }

  #close(port: number): void {
    const server = this.#servers.get(port)?.server;
    this.#servers.delete(port);
    server?.close();
    server?.closeAllConnections();
  }
}
