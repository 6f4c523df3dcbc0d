/**
 * The agent's exec, attach and port-forward endpoints, which only the API server may call:
 *
 *   GET /exec/{namespace}/{task}/{container}?uid=&command=…&stdin=&stdout=&stderr=&tty=
 *   GET /attach/{namespace}/{task}/{container}?uid=&stdin=&stdout=&stderr=&tty=
 *   GET /portforward/{namespace}/{task}?uid=&ports=&loopback=
 *
 * If the agent rejects a request, it responds with an HTTP error before the WebSocket upgrade.
 *
 * Invariant: the number of open streams never exceeds the per-task and per-node limits. Exec commands are
 * killed when the client disconnects or the agent stops.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { targetPortNumber } from '../../api/kinds/tasks/target-port.ts';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { socketOptions, streamProtocols } from '../../api/meta/streams/stream-channels.ts';
import {
  agreedProtocol,
  attachRequestOf,
  execRequestOf,
  portOf,
  upgradeErrorResponse,
} from '../../api/meta/streams/stream-requests.ts';
import { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { logSource } from '../logs/log-source.ts';
import type { Runtime } from '../runtime/runtime.ts';
import {
  containerSpec,
  liveCid,
  containerRecordOf as recordOf,
  type TaskRecord,
} from '../task/task-record.ts';
import { AttachedContainer } from './attached-container.ts';
import { serveExec } from './exec-session.ts';
import { LoopbackDialer } from './loopback-dialer.ts';
import { connectPort, forwardable, servePort } from './port-forward.ts';

export interface StreamServerOptions {
  records: () => TaskRecord[];
  runtime: Pick<Runtime, 'exec' | 'attach' | 'connectInside' | 'logRotation'>;
  logDirectory: string;
  /** Returns the path of a task's own network namespace. Unset if the node gives tasks none. */
  networkOf?: ((uid: string) => string) | undefined;
  logger: Logger;
  clock?: Clock;
  limits: StreamLimits;
}

export interface StreamLimits {
  perTask: number;
  perNode: number;
}

const retryAfterSeconds = 1;

/**
 * A streaming session that is ready to be served. The session is set up before the WebSocket upgrade, so that
 * setup failures can still be returned as HTTP errors.
 */
interface Prepared {
  serve(socket: ChannelSocket): Promise<void>;
  /** Cleans up if the client disconnects before the upgrade completes. */
  abandon(): void;
}

export class StreamServer {
  readonly #options: StreamServerOptions & { clock: Clock };
  readonly #loopback: LoopbackDialer;
  readonly #webSockets = new WebSocketServer({ ...socketOptions, noServer: true, clientTracking: false });
  readonly #open = new Map<Duplex, string>();
  readonly #serving = new Set<Promise<void>>();

  constructor(options: StreamServerOptions) {
    this.#options = { clock: systemClock, ...options };
    this.#loopback = new LoopbackDialer(this.#options.clock);
  }

  /** Closes all streams and kills their commands. */
  async close(): Promise<void> {
    for (const socket of this.#open.keys()) socket.destroy();
    this.#loopback.close();
    await Promise.all(this.#serving);
  }

  /** Handles an upgrade request from an already authorized caller. Never throws. */
  accept(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const serving = this.#accept(request, socket, head)
      .catch((error: unknown) => refuse(socket, error))
      .finally(() => {
        this.#open.delete(socket);
        this.#serving.delete(serving);
      });
    this.#serving.add(serving);
  }

  async #accept(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    socket.on('error', () => socket.destroy());
    const url = new URL(request.url ?? '/', 'https://node');
    const [route = '', namespace = '', name = '', container = ''] = url.pathname.split('/').slice(1);
    const record = this.#record(namespace, name, url.searchParams.get('uid'));
    request.headers['sec-websocket-protocol'] = agreedProtocol(
      request.headers['sec-websocket-protocol'],
      streamProtocols,
    );
    this.#take(socket, record.uid);
    const prepared = await this.#prepare(route, record, { container, query: url.searchParams });
    const stream = await this.#upgrade(request, socket, head);
    if (!stream) return prepared.abandon();
    await prepared.serve(new ChannelSocket(stream, this.#options.clock));
  }

  #record(namespace: string, name: string, uid: string | null): TaskRecord {
    const record = this.#options
      .records()
      .find(
        ({ task: { metadata }, uid: held }) =>
          metadata.namespace === namespace && metadata.name === name && (!uid || uid === held),
      );
    if (record) return record;
    throw new ApiError('NotFound', `task ${namespace}/${name} is not on this node`);
  }

  #take(socket: Duplex, uid: string): void {
    const { perTask, perNode } = this.#options.limits;
    const ofTask = [...this.#open.values()].filter((each) => each === uid).length;
    if (ofTask >= perTask || this.#open.size >= perNode)
      throw new ApiError(
        'TooManyRequests',
        `too many exec, attach and port-forward streams are open (the limit is ${perTask} per task and ${perNode} per node); close one or try again later`,
        {
          retryAfterSeconds,
        },
      );
    this.#open.set(socket, uid);
  }

  async #prepare(
    route: string,
    record: TaskRecord,
    { container, query }: { container: string; query: URLSearchParams },
  ): Promise<Prepared> {
    if (route === 'exec') return this.#prepareExec(runningCid(record, container), query);
    if (route === 'attach') return this.#prepareAttach(record, container, query);
    if (route === 'portforward') return this.#preparePort(record, query);
    throw new ApiError(
      'NotFound',
      `unknown node agent stream endpoint /${route}; expected /exec, /attach or /portforward`,
    );
  }

  async #prepareExec(cid: string, query: URLSearchParams): Promise<Prepared> {
    const request = execRequestOf(query);
    const command = await this.#options.runtime.exec(cid, request);
    return {
      serve: (socket) => serveExec(socket, command, request),
      abandon: () => void command.kill(),
    };
  }

  async #prepareAttach(record: TaskRecord, name: string, query: URLSearchParams): Promise<Prepared> {
    const request = attachRequestOf(query);
    const cid = runningCid(record, name);
    const container = recordOf(record, name);
    const { runtime, logDirectory, clock } = this.#options;
    const { stdin = false, stdinOnce = false, tty = false } = containerSpec(record, container);
    const start = { record, container, start: container.starts - 1 };
    const log = logSource(start, { runtime, logDirectory });
    const attachment = await runtime.attach(cid, { stdin: stdin && request.stdin, tty });
    const fromStart = stdinOnce || container.role === 'ephemeral';
    const attached = new AttachedContainer({ attachment, log, fromStart, clock });
    return {
      serve: (socket) => serveExec(socket, attached, request),
      abandon: () => void attached.kill(),
    };
  }

  /**
   * Connects to the port on which the task listens, which may differ from the port that the client requested.
   * Messages to the client still use the requested port number.
   */
  async #preparePort(record: TaskRecord, query: URLSearchParams): Promise<Prepared> {
    const port = portOf(query);
    const target = await this.#connect(record, taskPort(record, port), query.get('loopback') === 'true');
    return { serve: (socket) => servePort(socket, target, port), abandon: () => void target.destroy() };
  }

  /** Only a task on the host network is reached through the node's own loopback address. */
  async #connect(
    { uid, task, address, containers }: TaskRecord,
    port: number,
    triesLoopback: boolean,
  ): Promise<Duplex> {
    const { hostNetwork = true, offline } = task.spec;
    if (hostNetwork) return connectPort(port);
    const failure = (reason: string): ApiError =>
      new ApiError('ServiceUnavailable', `failed to connect to port ${port}: ${reason}`);
    if (address === undefined) throw failure(`the network of task ${task.metadata.name} is not set up yet`);
    const cid = triesLoopback && task.spec.runtimeHandler ? containers.map(liveCid).find(Boolean) : undefined;
    const inSandbox = cid && (await this.#options.runtime.connectInside?.(cid, port));
    if (inSandbox) return inSandbox;
    const network = triesLoopback ? this.#options.networkOf?.(uid) : undefined;
    const inside = network === undefined ? undefined : await this.#loopback.connect(network, port);
    if (inside) return forwardable(inside);
    if (!offline) return connectPort(port, address);
    throw failure(triesLoopback ? 'connection refused' : `task ${task.metadata.name} is offline`);
  }

  #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<WebSocket | undefined> {
    return new Promise((resolve) => {
      socket.once('close', () => resolve(undefined));
      if (socket.destroyed) resolve(undefined);
      else
        this.#webSockets.handleUpgrade(request, socket, head, (stream) => {
          stream.pause();
          resolve(stream);
        });
    });
  }
}

/** Maps a requested container port to the port on which the task actually listens. */
function taskPort({ task }: TaskRecord, port: number): number {
  return targetPortNumber(task.spec, { targetPort: port, protocol: 'TCP' }) ?? port;
}

function runningCid(record: TaskRecord, name: string): string {
  const { life } = recordOf(record, name);
  if (life.state === 'running') return life.cid;
  throw new ApiError('Conflict', `container ${name} of task ${record.task.metadata.name} is not running`);
}

function refuse(socket: Duplex, error: unknown): void {
  if (!socket.destroyed) socket.end(upgradeErrorResponse(asApiError(error)));
}
