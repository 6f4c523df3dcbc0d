/**
 * Receives HAProxy's request records on one Unix socket, and serves their counts on another. HAProxy forwards to
 * the second from its metrics port, after it has checked the token.
 */
import { once } from 'node:events';
import { chmod, rm } from 'node:fs/promises';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type Server, type Socket } from 'node:net';
import { slotMs, trafficReportPath } from '../../../../../api/kinds/networking/traffic-report.ts';
import type { Clock } from '../../../../../lib/clock.ts';
import type { Logger } from '../../../../../lib/logger.ts';
import { Loop } from '../../../../../lib/loop.ts';
import type { ProxyPaths } from '../layout.ts';
import { parseRequestRecord } from './request-record.ts';
import { TrafficCounter } from './traffic-counter.ts';

interface TrafficServerOptions {
  paths: ProxyPaths;
  /** Translates the name of a spare backend. */
  backendOf: (name: string) => string;
  clock: Clock;
  logger: Logger;
}

/** HAProxy buffers records while this program is down. Older ones would pass for current traffic. */
const maxDelayMs = 6 * slotMs;

export class TrafficServer {
  readonly #options: TrafficServerOptions;
  readonly #counter: TrafficCounter;
  readonly #servers: ReadonlyMap<string, Server>;
  readonly #sockets = new Set<Socket>();
  readonly #expiry: Loop;

  constructor(options: TrafficServerOptions) {
    const { paths, clock, logger } = options;
    const counter = new TrafficCounter(clock);
    const reports = createHttpServer(({ url }, response) => {
      const isReport = url === trafficReportPath;
      response.setHeader('content-type', isReport ? 'application/json' : 'text/plain; version=0.0.4');
      response.end(isReport ? JSON.stringify(counter.report()) : counter.metrics());
    });
    this.#options = options;
    this.#counter = counter;
    this.#servers = new Map<string, Server>([
      [paths.records, createServer((socket) => this.#receive(socket))],
      [paths.traffic, reports],
    ]);
    const step = async (): Promise<void> => counter.expire();
    this.#expiry = new Loop({ name: 'traffic-expiry', step, intervalMs: 60_000, clock, logger });
  }

  async start(): Promise<void> {
    for (const [path, server] of this.#servers) {
      server.on('connection', (socket) => {
        this.#sockets.add(socket);
        socket.on('close', () => this.#sockets.delete(socket));
      });
      await rm(path, { force: true });
      await once(server.listen(path), 'listening');
      // HAProxy's workers run as another user.
      await chmod(path, 0o666);
    }
    this.#expiry.start();
  }

  async stop(): Promise<void> {
    const closed = [...this.#servers.values()].map((server) => once(server.close(), 'close'));
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all([...closed, this.#expiry.stop()]);
  }

  #receive(socket: Socket): void {
    const { backendOf, clock } = this.#options;
    let rest = '';
    socket.on('error', () => socket.destroy());
    socket.setEncoding('latin1').on('data', (text) => {
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      const oldestMs = clock.now() - maxDelayMs;
      for (const line of lines) {
        const record = parseRequestRecord(line, backendOf);
        if (record && record.endMs >= oldestMs) this.#counter.add(record);
      }
    });
  }
}
