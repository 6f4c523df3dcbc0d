/**
 * Sends requests directly to a node agent over mutual TLS. An agent accepts the client certificates of
 * administrators. It also accepts those of other agents, which connect to fetch image blobs. Request and
 * response bodies are streamed, because they can be large.
 */
import type { IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import type { Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { readBody } from '../../api/meta/bounded-body.ts';
import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { withEarlyData } from '../../lib/outbound/early-data.ts';
import type { ClusterConfig } from '../access/cluster-config.ts';
import { type ConnectOptions, Connector } from '../access/connector.ts';
import { credentialsOf } from '../access/credentials.ts';
import { needsTunnel, openAgentTunnel } from './agent-tunnel.ts';

export type Dial = (host: string, port: string) => Duplex;

export interface NodeRequest {
  method: 'GET' | 'PUT' | 'POST';
  /** The request path, including the query string. */
  path: string;
  body?: Readable;
  /** The size of the body in bytes, if known, so that the agent can report progress. */
  length?: number;
  signal?: AbortSignal;
  /** Opens the TCP connection, if this process has no route to the node. */
  dial?: Dial | undefined;
}

/** The fields of a Node that are needed to connect to its agent. */
export type AgentEndpoint = Pick<Node, 'metadata'> & {
  status: Pick<Node['status'], 'addresses' | 'daemonEndpoints' | 'conditions'>;
};

const maxErrorBytes = 64 * 1024;

/**
 * Sends a request to a node agent and returns the response. If the agent responds with an error, throws that
 * error as an ApiError. If the agent is unreachable, throws ApiError ServiceUnavailable.
 */
export async function requestNode(
  config: ClusterConfig,
  node: AgentEndpoint,
  { method, path, body, length, signal, dial }: NodeRequest,
): Promise<IncomingMessage> {
  const url = new URL(path, agentAddress(node));
  const unreachable = (error: unknown): ApiError =>
    new ApiError('ServiceUnavailable', `node ${node.metadata.name} cannot be reached: ${messageOf(error)}`);
  const connection = await connectionTo(config);
  const tunnel =
    !dial &&
    needsTunnel(node.status) &&
    (await openAgentTunnel(config, node.metadata.name, signal).catch((error: unknown) =>
      Promise.reject(unreachable(error)),
    ));
  const request = httpsRequest(url, {
    method,
    ...(length === undefined ? {} : { headers: { 'content-length': length } }),
    ...connection,
    ...(tunnel ? { socket: tunnel, agent: withEarlyData(new Agent()) } : {}),
    ...(dial ? { socket: dial(url.hostname, url.port) } : {}),
    ...(signal ? { signal } : {}),
  });
  const answered = new Promise<IncomingMessage>((resolve, reject) => {
    request.once('response', resolve);
    request.once('error', reject);
  });
  try {
    // Ignore errors from uploading the request body. If the node agent rejects the request, it responds
    // before it has read the whole body, so the upload may fail.
    if (body) pipeline(body, request).catch(() => {});
    else request.end();
    const answer = await answered;
    if (answer.statusCode === 200) return answer;
    throw await responseError(answer);
  } catch (error) {
    throw error instanceof ApiError ? error : unreachable(error);
  }
}

/**
 * Returns the TLS options for connecting to a node agent. Throws if the configuration impersonates a user.
 * Agents identify callers only by client certificate, so an agent would ignore the impersonation and run the
 * request as the real user.
 */
async function connectionTo(config: ClusterConfig): Promise<Omit<ConnectOptions, 'headers'>> {
  if (config.impersonate)
    throw new ApiError(
      'Forbidden',
      `cannot impersonate ${JSON.stringify(config.impersonate.user)}: node agents do not support impersonation`,
    );
  const { clientCertificate } = await credentialsOf(config, systemClock).current();
  if (clientCertificate === undefined)
    throw new ApiError(
      'Forbidden',
      "node agents require an administrator's client certificate, and this context has none",
    );
  const { agent, secureContext } = await new Connector(config, systemClock).options();
  return { agent, secureContext, rejectUnauthorized: true };
}

function agentAddress({ metadata, status }: AgentEndpoint): string {
  const address = status.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  const port = status.daemonEndpoints?.kubeletEndpoint?.Port;
  if (address !== undefined && port !== undefined)
    return `https://${address.includes(':') ? `[${address}]` : address}:${port}`;
  throw new ApiError('ServiceUnavailable', `node ${metadata.name} has not reported its address yet`);
}

async function responseError(answer: IncomingMessage): Promise<ApiError> {
  const { statusCode = 500 } = answer;
  const text = (await readBody(answer, maxErrorBytes)).toString();
  try {
    return ApiError.fromStatus(JSON.parse(text), statusCode);
  } catch {
    return ApiError.fromStatus(
      {
        message:
          text.slice(0, 500) ||
          `the node agent responded with HTTP status ${statusCode} and no error message`,
      },
      statusCode,
    );
  }
}
