/**
 * Sends requests to docker-registry over mutual TLS, through the agent of its node. An API server therefore
 * needs no route to the task network. A request goes to the next replica if one cannot be reached, and a read also
 * if one lacks the content.
 */
import { once } from 'node:events';
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { messageOf } from '../../../lib/errors.ts';
import { LinkedAbort } from '../../../lib/linked-abort.ts';
import { poll } from '../../../lib/poll.ts';
import { readAll } from '../../../lib/read-all.ts';
import { imageRegistry } from '../../kinds/images/registry-names.ts';
import { names } from '../../kinds/names.ts';
import type { Secret } from '../../kinds/storage/secret.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { agentClient, openPort } from '../agents/task-ports.ts';
import type { Backend } from '../call.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import { PortSocket } from '../streams/port-socket.ts';
import { WebSocketStream } from '../streams/web-socket-stream.ts';
import { forwardRequest } from '../verbs/proxied-request.ts';
import { ensureRegistry, registryKey, registryPort } from './registry-job.ts';
import { type Replica, replicasOf } from './registry-replicas.ts';
import { sendWhileRoomLasts, volumeFullError } from './replica-room.ts';

/**
 * How long a request waits for a registry that is starting, moving or collecting garbage. A node waits only
 * briefly, because its agent retries the pull, and its other pulls queue behind the waiting request.
 */
export const registryWaitMs = { user: 45_000, node: 3000 };
export const retryMs = 200;
/** How long a connection may take while another replica is still to be tried. */
const failoverMs = 4000;
/** After a failed connection, requests that another replica has answered leave this one out for so long. */
const avoidMs = 10_000;
/** Ends the transfers from and to a node that has stopped without closing its connections. */
const idleTimeoutMs = 120_000;

export interface RegistryTarget {
  waitMs: number;
  /** The name of the only replica to ask. */
  replica?: string | undefined;
}

export interface RegistryResponse extends ApiResponse {
  /** The name of the replica that responded. */
  replica: string;
}

/** No connection came about, so no replica has seen the request or its body. */
export class UnreachableRegistryError extends ApiError {
  constructor(name: string, problem: string) {
    super(
      'ServiceUnavailable',
      `the cluster's image registry is unavailable (${problem}); an administrator can run 'gantry why job/${inSystemNamespace(name)}'`,
    );
  }
}

const inSystemNamespace = (name: string): string => `${name} -n ${imageRegistry.namespace}`;

/** The monotonic times of the first and the last of the consecutive failed connections to a task. */
interface Failure {
  taskUid: string | undefined;
  firstMs: number;
  lastMs: number;
}

/** Each server's failures, by the name of the replica. */
const failures = new WeakMap<Backend, Map<string, Failure>>();

function failureOf(backend: Backend, { name, task }: Replica): Failure | undefined {
  const failure = failures.get(backend)?.get(name);
  return failure?.taskUid === task?.metadata.uid ? failure : undefined;
}

/** Returns for how long connections to the replica have been failing, or 0. */
export function unreachableForMs(backend: Backend, replica: Replica): number {
  const failure = failureOf(backend, replica);
  return failure ? failure.lastMs - failure.firstMs : 0;
}

export function hasJustFailed(backend: Backend, replica: Replica): boolean {
  const failure = failureOf(backend, replica);
  return failure !== undefined && backend.clock.monotonicMs() - failure.lastMs < avoidMs;
}

/** Records the outcome of `open`. Throws UnreachableRegistryError. */
export async function openReplica<T>(
  backend: Backend,
  replica: Replica,
  {
    open,
    signal,
    timeoutMs,
  }: {
    open: (task: Task, signal: AbortSignal) => Promise<T>;
    signal: AbortSignal;
    timeoutMs?: number | undefined;
  },
): Promise<T> {
  const { name, task } = replica;
  if (!task) throw new UnreachableRegistryError(name, 'its task is not running');
  const { clock } = backend;
  const known = failures.get(backend) ?? new Map<string, Failure>();
  failures.set(backend, known);
  const attempt = new LinkedAbort(signal);
  const timer = timeoutMs === undefined ? undefined : clock.after(timeoutMs, () => attempt.abort());
  try {
    const opened = await open(task, attempt.signal);
    known.delete(name);
    return opened;
  } catch (error) {
    const lastMs = clock.monotonicMs();
    const firstMs = failureOf(backend, replica)?.firstMs ?? lastMs;
    if (!signal.aborted) known.set(name, { taskUid: task.metadata.uid, firstMs, lastMs });
    throw new UnreachableRegistryError(name, messageOf(error));
  } finally {
    timer?.cancel();
    attempt.release();
  }
}

/** Returns the running replicas, with those last whose previous connection failed. Throws if none is running. */
export function runningReplicas(backend: Backend, only?: string): Replica[] {
  const all = replicasOf(backend.cache).filter(({ name }) => name === (only ?? name));
  const running = all.filter(({ task }) => task);
  if (running.length === 0)
    throw new UnreachableRegistryError(only ?? all[0]?.name ?? imageRegistry.name, 'its task is not running');
  const hasFailed = (replica: Replica): number => Number(failureOf(backend, replica) !== undefined);
  return running.sort((one, other) => hasFailed(one) - hasFailed(other));
}

/** Starts the registry if necessary, and repeats `attempt` for up to `waitMs` while it finds the registry unreachable. */
export async function whenReachable<T extends object>(
  backend: Backend,
  { signal, waitMs }: { signal: AbortSignal; waitMs: number },
  attempt: () => Promise<T>,
): Promise<T> {
  // Fail early if this server has no client for node agents, because no registry could ever start.
  agentClient(backend);
  const tryOnce = async (isLast: boolean): Promise<T | undefined> => {
    // Only a user's request replaces the last replica, because a new one has nothing for a node to pull.
    await ensureRegistry(backend, waitMs === registryWaitMs.user ? 1 : 0);
    return attempt().catch((error: unknown) => {
      if (isLast || signal.aborted || !(error instanceof UnreachableRegistryError)) throw error;
      return undefined;
    });
  };
  return (await poll(tryOnce, { clock: backend.clock, intervalMs: retryMs, timeoutMs: waitMs, signal }))!;
}

/** Throws ApiError ServiceUnavailable or RequestEntityTooLarge. */
export function requestRegistry(
  backend: Backend,
  request: ApiRequest,
  { waitMs, replica: only }: RegistryTarget,
): Promise<RegistryResponse> {
  const { method, signal } = request;
  const isRead = method === 'GET' || method === 'HEAD';
  return whenReachable(backend, { signal, waitMs }, async () => {
    const replicas = runningReplicas(backend, only);
    let [missing, problem]: [RegistryResponse?, unknown?] = [];
    for (const replica of replicas)
      try {
        if (missing && method === 'HEAD' && hasJustFailed(backend, replica)) continue;
        const timeoutMs = missing || replica !== replicas.at(-1) ? failoverMs : undefined;
        const response = await requestReplica(backend, request, { replica, timeoutMs });
        if (!isRead || response.status !== 404) return response;
        missing = response;
      } catch (error) {
        if (signal.aborted || !(isRead || error instanceof UnreachableRegistryError)) throw error;
        problem = error;
      }
    // A push asks with HEAD which blobs to upload, and must not wait for a replica that may have them.
    if (missing && (method === 'HEAD' || !problem)) return missing;
    throw problem;
  });
}

async function requestReplica(
  backend: Backend,
  request: ApiRequest,
  { replica, timeoutMs }: { replica: Replica; timeoutMs: number | undefined },
): Promise<RegistryResponse> {
  const { name } = replica;
  const open = (task: Task, signal: AbortSignal): Promise<TLSSocket> =>
    connectToRegistry(backend, task, signal);
  const forwarded = await sendWhileRoomLasts({ cache: backend.cache, replica }, request, (checked) =>
    forwardRequest(checked, {
      prefix: '',
      path: request.url,
      isSecure: false,
      connect: () => openReplica(backend, replica, { open, signal: request.signal, timeoutMs }),
    }),
  );
  const response = { ...forwarded, replica: name };
  if (request.method === 'GET' && response.status < 300) return response;
  const body = await readAll(response.body as AsyncIterable<Buffer>);
  // For HEAD, return an empty stream instead of a buffer, so that the registry's Content-Length is kept.
  if (response.status < 500)
    return request.method === 'HEAD' ? { ...response, body: noBody() } : { ...response, body };
  if (/"Err":28\b|no space left/.test(body.toString())) throw volumeFullError(replica);
  throw new ApiError(
    'ServiceUnavailable',
    `the image registry failed with status ${response.status}; an administrator can run 'gantry logs job/${inSystemNamespace(name)}'`,
  );
}

async function* noBody(): AsyncGenerator<Buffer> {}

async function connectToRegistry(backend: Backend, task: Task, signal: AbortSignal): Promise<TLSSocket> {
  const { cache } = backend;
  const secureContext = cache.kind(names.Secret).get(registryKey)?.fact(secureContextOf);
  if (!secureContext) throw new Error('its Secret does not exist');
  const port = new PortSocket(
    new WebSocketStream(await openPort(backend, { task, port: registryPort }, { signal })),
  );
  try {
    const socket = connect({ socket: port, servername: imageRegistry.name, secureContext });
    socket.on('error', () => port.destroy()).once('close', () => port.destroy());
    socket.setTimeout(idleTimeoutMs, () =>
      socket.destroy(new Error(`no data for ${idleTimeoutMs / 1000} s`)),
    );
    await once(socket, 'secureConnect', { signal });
    return socket;
  } catch (error) {
    port.destroy();
    throw error;
  }
}

function secureContextOf(secret: AnyObject): SecureContext {
  const { data = {} } = secret as Secret;
  const [ca, cert, key] = ['ca.crt', 'tls.crt', 'tls.key'].map((file) => atob(data[file] ?? ''));
  if (!ca) throw new Error('its Secret has no ca.crt');
  return createSecureContext({ ca, cert, key });
}
