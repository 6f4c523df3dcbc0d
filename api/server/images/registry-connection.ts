/**
 * Sends requests to docker-registry over mutual TLS, through the agent of its node. An API server therefore
 * needs no route to the task network.
 */
import { once } from 'node:events';
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { messageOf } from '../../../lib/errors.ts';
import { poll } from '../../../lib/poll.ts';
import { readAll } from '../../../lib/read-all.ts';
import { imageRegistry } from '../../kinds/images/registry-names.ts';
import { jobNameLabel } from '../../kinds/jobs/job-labels.ts';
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

/**
 * How long a request waits for a registry that is starting, moving or collecting garbage. A node waits only
 * briefly, because its agent retries the pull, and its other pulls queue behind the waiting request.
 */
export const registryWaitMs = { user: 45_000, node: 3000 };
const retryMs = 200;
const inSystemNamespace = `${imageRegistry.name} -n ${imageRegistry.namespace}`;

/**
 * Starts the registry if necessary, and waits up to `waitMs` for it. Throws ApiError ServiceUnavailable or
 * RequestEntityTooLarge.
 */
export async function requestRegistry(
  backend: Backend,
  request: ApiRequest,
  waitMs: number,
): Promise<ApiResponse> {
  // Fail early if this server has no client for node agents, because no registry could ever start.
  agentClient(backend);
  await ensureRegistry(backend);
  const { signal } = request;
  const response = await forwardRequest(request, {
    prefix: '',
    path: request.url,
    isSecure: false,
    connect: () =>
      whenRunning(backend, { signal, waitMs }, (task) => connectToRegistry(backend, task, signal)),
  });
  if (request.method === 'GET' && response.status < 300) return response;
  const body = await readAll(response.body as AsyncIterable<Buffer>);
  // For HEAD, return an empty stream instead of a buffer, so that the registry's Content-Length is kept.
  if (response.status < 500)
    return request.method === 'HEAD' ? { ...response, body: noBody() } : { ...response, body };
  // Report a full volume as a 4xx error, because registry clients show only the status of a 5xx response.
  if (/"Err":28\b|no space left/.test(body.toString()))
    throw new ApiError(
      'RequestEntityTooLarge',
      `the image registry's volume is full; an administrator can free space with 'gantry image prune --stored', or expand pvc/${inSystemNamespace}`,
    );
  throw new ApiError(
    'ServiceUnavailable',
    `the image registry failed with status ${response.status}; an administrator can run 'gantry logs job/${inSystemNamespace}'`,
  );
}

async function* noBody(): AsyncGenerator<Buffer> {}

/** Calls `open` with the registry's task until it succeeds. Throws ApiError ServiceUnavailable after `waitMs`. */
export async function whenRunning<T extends object>(
  { cache, clock }: Backend,
  { signal, waitMs }: { signal: AbortSignal; waitMs: number },
  open: (task: Task) => Promise<T>,
): Promise<T> {
  const tryOpen = async (isLast: boolean): Promise<T | undefined> => {
    try {
      const tasks = [...cache.kind(names.Task).list({ namespace: imageRegistry.namespace })];
      const task = tasks.find((each) => each.fact(isRunningRegistry))?.parse<Task>();
      if (!task) throw new Error('its task is not running');
      return await open(task);
    } catch (error) {
      if (!isLast && !signal.aborted) return undefined;
      throw new ApiError(
        'ServiceUnavailable',
        `the cluster's image registry is unavailable (${messageOf(error)}); an administrator can run 'gantry why job/${inSystemNamespace}'`,
      );
    }
  };
  return (await poll(tryOpen, { clock, intervalMs: retryMs, timeoutMs: waitMs, signal }))!;
}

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

function isRunningRegistry(task: AnyObject): boolean {
  const { metadata, status } = task as Task;
  return metadata.labels?.[jobNameLabel] === imageRegistry.name && status.phase === 'Running';
}
