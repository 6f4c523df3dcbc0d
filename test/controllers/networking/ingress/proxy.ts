/**
 * Runs a real HAProxy in a temporary directory with the same driver as in a proxy task, plus backend servers
 * that echo their requests.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createCommandSender } from '../../../../controllers/networking/ingress/proxy/control-socket.ts';
import { Driver } from '../../../../controllers/networking/ingress/proxy/driver.ts';
import { type ProxyLayout, pathsIn } from '../../../../controllers/networking/ingress/proxy/layout.ts';
import { selfSigned } from '../../../../controllers/networking/ingress/proxy/self-signed.ts';
import type { Routes } from '../../../../controllers/networking/ingress/routes.ts';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { silentLogger as logger } from '../../../../lib/logger.ts';
import { freePorts } from '../../../kit/free-port.ts';

export class TestProxy {
  readonly ports: { http: number; https: number; metrics: number };
  driver: Driver;
  readonly paths: ReturnType<typeof pathsIn>;
  readonly ask = createCommandSender(clock);
  /** HAProxy's log output. */
  output = '';
  readonly #directory: string;
  readonly #place: ProxyLayout;
  readonly #servers = new Map<string, Server>();
  #process: ChildProcess | undefined;

  private constructor(directory: string, ports: TestProxy['ports'], ownCertificate: string) {
    this.ports = ports;
    this.#directory = directory;
    const [http, https, metrics] = Object.values(ports).map((port) => `127.0.0.1:${port}`) as [
      string,
      string,
      string,
    ];
    this.#place = { directory, listen: { http, https, metrics }, hasIpv6: true };
    this.paths = pathsIn(this.#place);
    this.driver = this.#newDriver(ownCertificate);
  }

  #newDriver(ownCertificate: string): Driver {
    return new Driver({ place: this.#place, sendCommand: this.ask, clock, logger, ownCertificate });
  }

  /** Simulates a restart of the driver process while HAProxy keeps running. */
  async restartProgram(): Promise<void> {
    this.driver = this.#newDriver(await selfSigned(clock.now()));
  }

  /** Starts HAProxy with the given routes. Tries other ports if another process takes one first. */
  static async start(routes: Routes): Promise<TestProxy> {
    const directory = await mkdtemp(join(tmpdir(), 'gantry-ingress-'));
    const [http = 0, https = 0, metrics = 0] = await freePorts(3);
    const ports = { http, https, metrics };
    const proxy = new TestProxy(directory, ports, await selfSigned(clock.now()));
    const applied = proxy.driver.apply(routes);
    await proxy.launch();
    const exited = new Promise((resolve) => proxy.#process?.once('close', resolve));
    if (await Promise.race([applied.then(() => true), exited.then(() => false)])) return proxy;
    await rm(directory, { recursive: true, force: true });
    if (proxy.output.includes('Address already in use')) return TestProxy.start(routes);
    throw new Error(`HAProxy did not start: ${proxy.output}`);
  }

  /** Launches HAProxy in the same way as the proxy's container does. */
  async launch(): Promise<void> {
    const { configuration, master } = this.paths;
    const script = `until [ -s ${configuration} ]; do sleep 0.01; done; exec haproxy -W -db -S ${master} -f ${configuration}`;
    this.#process = spawn('sh', ['-c', script], { env: { PATH: `${process.env['PATH']}:/usr/sbin` } });
    for (const stream of [this.#process.stdout, this.#process.stderr])
      stream?.on('data', (text) => (this.output += String(text)));
  }

  async kill(): Promise<void> {
    const ended = new Promise((resolve) => this.#process?.once('exit', resolve));
    this.#process?.kill('SIGTERM');
    await ended;
  }

  /** Starts a backend that responds with its name and the request's URL and headers. Returns its port. */
  async serve(
    name: string,
    answerAfter: Promise<unknown> = Promise.resolve(),
    onRequest: (request: IncomingMessage) => void = () => {},
  ): Promise<number> {
    return this.serveAt('127.0.0.1', name, async (request, response) => {
      const { url, headers } = request;
      onRequest(request);
      await answerAfter;
      response.end(JSON.stringify({ name, url, headers }));
    });
  }

  /** Starts a backend with a custom request handler. Returns its port. */
  async serveAt(address: string, name: string, answer: RequestListener): Promise<number> {
    const server = createServer(answer);
    this.#servers.set(name, server);
    await new Promise<void>((resolve) => server.listen(0, address, resolve));
    return (server.address() as AddressInfo).port;
  }

  /** Stops a backend immediately and drops its open connections. */
  async end(name: string): Promise<void> {
    this.#servers.get(name)?.close().closeAllConnections();
    this.#servers.delete(name);
  }

  async stop(): Promise<void> {
    await this.kill();
    for (const name of this.#servers.keys()) await this.end(name);
    await rm(this.#directory, { recursive: true, force: true });
  }
}
