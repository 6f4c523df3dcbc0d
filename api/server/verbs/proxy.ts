/**
 * Handles the proxy subresource, which forwards requests to a task's port, to one of a Service's tasks, or to
 * a node agent:
 *
 *   pods/[https:]NAME[:PORT]/proxy/PATH
 *   services/[https:]NAME[:PORT]/proxy/PATH
 *   nodes/NAME/proxy/PATH
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { bareHost } from '../../../lib/ip-address.ts';
import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { agentTunnelProtocol } from '../../kinds/nodes/wireguard-peers.ts';
import type { Service } from '../../kinds/services/service.ts';
import { ApiError } from '../../meta/api-error.ts';
import { agentAddress } from '../agents/agent-address.ts';
import {
  agentClient,
  openPort,
  pickServiceBackend,
  portOfTask,
  type TaskPort,
} from '../agents/task-ports.ts';
import type { Call } from '../call.ts';
import { type ApiResponse, bytesResponse } from '../http/request.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import { PortSocket } from '../streams/port-socket.ts';
import { WebSocketStream } from '../streams/web-socket-stream.ts';
import { isAdmin } from '../user.ts';
import { readObject } from './get.ts';
import { forwardRequest } from './proxied-request.ts';
import { taskOf } from './task-container.ts';

interface Addressed {
  isSecure: boolean;
  name: string;
  /** The port number or name, or '' if none was specified. */
  port: string;
}

/** Parses a proxy target such as `https:web:8080`. */
function addressed({ path: { name: text = '' } }: Call): Addressed {
  const parts = text.split(':');
  const isSecure = parts.length === 3 && parts[0] === 'https';
  if (parts.length === 3) parts.shift();
  const [name = '', port = ''] = parts;
  return { isSecure, name, port };
}

function named(call: Call, name: string): Call {
  return { ...call, path: { ...call.path, name } };
}

export async function proxyToTask(call: Call): Promise<ApiResponse> {
  const { name, port, isSecure } = addressed(call);
  const task = await taskOf(named(call, name));
  return toPort(call, { task, isSecure, port: portOfTask(task, port) });
}

export async function proxyToService(call: Call): Promise<ApiResponse> {
  const { name, port, isSecure } = addressed(call);
  const service = (await readObject(named(call, name))).parse<Service>();
  return toPort(call, { ...pickServiceBackend(call.backend, service, port), isSecure });
}

async function toPort(
  call: Call,
  { isSecure, ...target }: TaskPort & { isSecure: boolean },
): Promise<ApiResponse> {
  const { request, path } = call;
  if (path.proxied === '' && ['GET', 'HEAD'].includes(request.method)) return withSlash(request.url);
  const connect = async () =>
    new PortSocket(new WebSocketStream(await openPort(call.backend, target, request)));
  return forwardRequest(request, { ...placeOf(call), isSecure, connect });
}

/** Redirects to the same URL with a trailing slash, so that the page's relative links resolve correctly. */
function withSlash(url: string): ApiResponse {
  const [path, ...query] = url.split('?');
  const location = [`${path}/`, ...query].join('?');
  return bytesResponse(301, Buffer.alloc(0), { location });
}

function placeOf({ request: { url }, path: { proxied = '' } }: Call): { prefix: string; path: string } {
  const [path = '', ...query] = url.split('?');
  const prefix = path.slice(0, path.length - proxied.length);
  // Decode `%2F` in the proxied path, because the Kubernetes Python client escapes the slashes in it.
  const behind = proxied.replace(/%2f/gi, '/') || '/';
  return { prefix, path: [behind, ...query].join('?') };
}

/**
 * The agent paths that the node proxy exposes: health and metrics. Exec and logs are excluded because they
 * have their own subresources and permissions.
 */
const shownOfNodes = /^\/(healthz|metrics|stats)(\/|$)/;

/** Connects the caller to the agent's port. Only administrators get this, because an agent refuses other users. */
async function tunnelToAgent({ user, request }: Call, node: Node): Promise<ApiResponse> {
  if (!isAdmin(user)) throw new ApiError('Forbidden', "only administrators may connect to a node's agent");
  const { hostname, port } = new URL(agentAddress(node));
  const socket = connect({ host: bareHost(hostname), port: Number(port), keepAlive: true });
  try {
    await once(socket, 'connect', { signal: AbortSignal.any([request.signal, AbortSignal.timeout(10_000)]) });
  } catch (error) {
    socket.destroy();
    throw new ApiError(
      'ServiceUnavailable',
      `cannot reach the agent of node ${node.metadata.name}`,
      {},
      error,
    );
  }
  const headers = { connection: 'Upgrade', upgrade: agentTunnelProtocol };
  return { status: 101, headers, body: Buffer.alloc(0), stream: { over: 'bytes', server: socket } };
}

export async function proxyToNode(call: Call): Promise<ApiResponse> {
  const { backend, request } = call;
  const { name } = addressed(call);
  const node = backend.cache.kind(names.Node).get(name)?.parse<Node>();
  if (!node) throw notFound(names.Node, name);
  if (request.mayUpgrade && request.headers['upgrade'] === agentTunnelProtocol)
    return tunnelToAgent(call, node);
  const client = agentClient(backend);
  const url = new URL(`${agentAddress(node)}${placeOf(call).path}`);
  // Check the path after URL normalization has resolved its `.` and `..` segments, because the node agent
  // receives the normalized path.
  if (request.method !== 'GET' || !shownOfNodes.test(url.pathname))
    throw new ApiError('NotFound', 'the node proxy supports only GET /healthz, /metrics and /stats');
  const answer = await client.stream(url, request.signal);
  return bytesResponse(200, answer, { 'content-type': answer.headers?.['content-type'] ?? 'text/plain' });
}
