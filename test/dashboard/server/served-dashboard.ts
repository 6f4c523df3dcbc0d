/** A dashboard server on an in-process cluster with a virtual clock. A bearer token is the name of its user. */
import { once } from 'node:events';
import { expect } from 'vitest';
import { WebSocket } from 'ws';
import { RoleBinding } from '../../../api/kinds/resources.ts';
import { type HttpServer, listenOn } from '../../../client/transport/http-server.ts';
import { adminUser, type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { liveProtocol, type ServerMessage } from '../../../dashboard/protocol/live.ts';
import type { Limits } from '../../../dashboard/server/live/limits.ts';
import { LiveEndpoint } from '../../../dashboard/server/live/live-endpoint.ts';
import { dashboardServer } from '../../../dashboard/server/routes.ts';
import { createViewer } from '../../../dashboard/server/viewer.ts';
import type { Clock } from '../../../lib/clock.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';

export const origin = 'http://dashboard.test';

export function dashboardOn(
  cluster: TestCluster,
  lifetime: { clock: Clock; signal: AbortSignal },
  limits: Partial<Limits> = {},
): HttpServer {
  const viewerOf = async (id: string) => {
    const client = cluster.clientAs(
      id === 'admin' ? adminUser : { name: id, groups: ['system:authenticated'] },
    );
    const connection = {
      client,
      namespace: 'default',
      withWarningHandler: client.withWarningHandler.bind(client),
      openStream: () => Promise.reject(new Error('no streams here')),
    };
    return { ...createViewer(connection, lifetime), id, userName: id };
  };
  return dashboardServer({
    authenticator: { originOf: () => origin, requireKey: () => {}, viewerOf },
    files: '',
    live: new LiveEndpoint(lifetime.clock, limits),
    ...lifetime,
  });
}

export interface Subscribed {
  socket: WebSocket;
  messages: ServerMessage[];
  /** Advances the clock until the latest message matches. */
  becomes(expected: object): Promise<void>;
}

export class ServedDashboard {
  readonly cluster: TestCluster;
  readonly #server: HttpServer;
  #port = 0;

  private constructor(cluster: TestCluster, limits: Partial<Limits>) {
    this.cluster = cluster;
    this.#server = dashboardOn(
      cluster,
      { clock: cluster.clock, signal: new AbortController().signal },
      limits,
    );
  }

  static async start(limits: Partial<Limits> = {}, cluster?: TestCluster): Promise<ServedDashboard> {
    const served = new ServedDashboard(cluster ?? (await testCluster()), limits);
    served.#port = await listenOn(served.#server, { host: '127.0.0.1', port: 0 });
    return served;
  }

  /** Leaves the cluster running. */
  async close(): Promise<void> {
    await this.#server.close();
  }

  async stop(): Promise<void> {
    await this.close();
    await this.cluster.stop();
  }

  async grant(user: string, role: string, namespace = 'default'): Promise<void> {
    await this.cluster.client.create(RoleBinding, {
      metadata: { namespace, name: user },
      subjects: [{ kind: 'User', name: user }],
      roleRef: { kind: 'ClusterRole', name: role },
    });
    await this.cluster.clock.advance(10);
  }

  /** Returns the response's JSON, which is a Status if the request failed. */
  async request<T>(...request: Parameters<ServedDashboard['send']>): Promise<T> {
    return (await (await this.send(...request)).json()) as T;
  }

  send(
    path: string,
    { user = 'admin', body, from = origin }: { user?: string; body?: object; from?: string } = {},
  ): Promise<Response> {
    const headers = { authorization: `Bearer ${user}`, origin: from, 'content-type': 'application/json' };
    return fetch(`http://127.0.0.1:${this.#port}${path}`, {
      headers,
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
  }

  async subscribe(query: unknown, user = 'admin', from = origin): Promise<Subscribed> {
    const socket = new WebSocket(
      `ws://127.0.0.1:${this.#port}/live`,
      [liveProtocol, encodeURIComponent(user)],
      { origin: from },
    );
    const messages: ServerMessage[] = [];
    socket.on('message', (data) => String(data) === '{}' || messages.push(JSON.parse(String(data))));
    await once(socket, 'open');
    socket.send(JSON.stringify({ id: 1, query }));
    const becomes = (expected: object): Promise<void> =>
      eventuallyPasses(async () => {
        await this.cluster.clock.advance(100);
        expect(messages.at(-1)).toMatchObject(expected);
      });
    return { socket, messages, becomes };
  }
}
