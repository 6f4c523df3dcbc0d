/** Connections to ports of tasks, through the agents of their nodes: by the task, or by the service in front of it. */
import type { WebSocket } from 'ws';
import type { Random } from '../../../lib/random.ts';
import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import type { EndpointSlice } from '../../kinds/services/endpoint-slice.ts';
import type { Service } from '../../kinds/services/service.ts';
import { serviceNameLabel } from '../../kinds/services/service-labels.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { ApiError } from '../../meta/api-error.ts';
import { pathSegmentError } from '../../meta/names.ts';
import { streamProtocols } from '../../meta/streams/stream-channels.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { agentAddress } from './agent-address.ts';
import type { NodeClient } from './node-client.ts';

/** What is needed of the server to reach tasks. */
export interface Reach {
  cache: WatchCache;
  nodeClient: NodeClient | undefined;
  random: Random;
}

export interface TaskPort {
  task: Task;
  port: number;
}

/** One of an agent's routes for a task, or for one of its containers. */
export interface TaskRoute {
  route: 'logs' | 'exec' | 'attach' | 'portforward' | 'messages';
  container?: string;
}

/**
 * `https://AGENT/ROUTE/NAMESPACE/NAME[/CONTAINER]?uid=UID`. The API server calls agents with its own certificate, so no
 * segment may lead to another path. Throws ApiError BadRequest for one that could.
 */
export function taskUrlOn(node: Node, { metadata }: Task, { route, container }: TaskRoute): URL {
  const { namespace = '', name = '', uid = '' } = metadata;
  const segments = [route, namespace, name, ...(container === undefined ? [] : [container])];
  for (const segment of segments) {
    const problem = pathSegmentError(segment);
    if (problem) throw new ApiError('BadRequest', `invalid name ${JSON.stringify(segment)}: ${problem}`);
  }
  const url = new URL(`${agentAddress(node)}/${segments.map(encodeURIComponent).join('/')}`);
  url.searchParams.set('uid', uid);
  return url;
}

/**
 * The task's URL on the agent of its own node. The address comes from the Node's status, which only that agent can
 * write. `what` completes the error for a task without a node: "it has no logs".
 */
export function agentUrl(
  { cache }: Pick<Reach, 'cache'>,
  task: Task,
  { what, ...route }: TaskRoute & { what: string },
): URL {
  const { nodeName } = task.spec;
  if (nodeName === undefined)
    throw new ApiError(
      'BadRequest',
      `task ${JSON.stringify(task.metadata.name)} is not bound to a node yet: it has no ${what}`,
    );
  const node = cache.kind(names.Node).get(nodeName);
  if (!node) throw notFound(names.Node, nodeName);
  return taskUrlOn(node.parse() as unknown as Node, task, route);
}

export function portUrl(reach: Pick<Reach, 'cache'>, { task, port }: TaskPort): URL {
  const url = agentUrl(reach, task, { route: 'portforward', what: 'ports' });
  url.searchParams.set('ports', String(port));
  return url;
}

/** A connection to what listens there. Throws ApiError ServiceUnavailable. */
export function openPort(
  reach: Reach,
  target: TaskPort,
  { protocol = streamProtocols[0], signal }: { protocol?: string; signal: AbortSignal },
): Promise<WebSocket> {
  return agentClient(reach).openStream(portUrl(reach, target), { protocol, signal });
}

/** Throws ApiError ServiceUnavailable. */
export function agentClient({ nodeClient }: Pick<Reach, 'nodeClient'>): NodeClient {
  if (nodeClient) return nodeClient;
  throw new ApiError('ServiceUnavailable', 'this API server has no way to reach node agents');
}

/** That of the container port with this number or name; without one, the first there is. */
export function portOfTask({ metadata, spec }: Task, port: string): number {
  if (/^\d+$/.test(port)) return Number(port);
  const ports = spec.containers.flatMap((container) => container.ports ?? []);
  const found = port === '' ? ports[0] : ports.find((each) => each.name === port);
  if (found) return found.containerPort;
  if (port === '') return 80;
  throw new ApiError('BadRequest', `${metadata.name} has no port ${JSON.stringify(port)}`);
}

/** One of the tasks behind the service; `port` is its number or name there, or '' for the only one. Throws ApiError ServiceUnavailable. */
export function behindService({ cache, random }: Reach, service: Service, port: string): TaskPort {
  const { name, namespace = '' } = service.metadata;
  const { ports = [] } = service.spec;
  const asked = ports.find((each) => String(each.port) === port || (each.name ?? '') === port);
  const found = asked ?? (port === '' && ports.length === 1 ? ports[0] : undefined);
  if (!found)
    throw new ApiError(
      'ServiceUnavailable',
      `no service port ${port} found for service ${JSON.stringify(name)}`,
    );
  const tasks = tasksBehind(cache, { namespace, name });
  const task = tasks[Math.floor(random.next() * tasks.length)];
  if (!task)
    throw new ApiError('ServiceUnavailable', `no endpoints available for service ${JSON.stringify(name)}`);
  return { task, port: portOfTask(task, String(found.targetPort ?? found.port)) };
}

/** Those that take connections. */
function tasksBehind(cache: WatchCache, { namespace, name }: { namespace: string; name: string }): Task[] {
  const slices = [...cache.kind(names.EndpointSlice).list({ namespace })]
    .map((slice) => slice.parse() as unknown as EndpointSlice)
    .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === name);
  return slices
    .flatMap(({ endpoints }) => endpoints)
    .filter(({ conditions }) => conditions?.ready ?? true)
    .flatMap(({ targetRef }) => {
      // Permission to use a Service is no permission to reach the tasks of another namespace.
      if ((targetRef?.namespace ?? namespace) !== namespace) return [];
      const task = cache.kind(names.Task).get(`${namespace}/${targetRef?.name}`);
      return task ? [task.parse() as unknown as Task] : [];
    });
}
