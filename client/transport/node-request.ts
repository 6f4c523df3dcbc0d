/**
 * A request to a node's agent itself, by mutual TLS: for administrators, whose certificate agents take, and for
 * other agents, who may have blobs of images. What
 * is carried may be large: bodies go as streams, both ways.
 */
import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { ClusterConfig } from '../access/cluster-config.ts';
import { type ConnectOptions, Connector } from '../access/connector.ts';
import { credentialsOf } from '../access/credentials.ts';
import { readBody } from './bounded-body.ts';

export interface NodeRequest {
  method: 'GET' | 'PUT' | 'POST';
  /** With its query. */
  path: string;
  body?: Readable;
  /** Of the body, in bytes, where that is known: the agent can say how much is still to come. */
  length?: number;
  signal?: AbortSignal;
}

/** As much of a Node as it takes to reach its agent. */
export type AgentPlace = Pick<Node, 'metadata'> & {
  status: Pick<Node['status'], 'addresses' | 'daemonEndpoints'>;
};

const maxErrorBytes = 64 * 1024;

/** Throws ApiError: what the agent says, or ServiceUnavailable when it cannot be reached. */
export async function requestNode(
  config: ClusterConfig,
  node: AgentPlace,
  { method, path, body, length, signal }: NodeRequest,
): Promise<IncomingMessage> {
  const url = new URL(path, agentAddress(node));
  const request = httpsRequest(url, {
    method,
    ...(length === undefined ? {} : { headers: { 'content-length': length } }),
    ...(await connectionTo(config)),
    ...(signal ? { signal } : {}),
  });
  const answered = new Promise<IncomingMessage>((resolve, reject) => {
    request.once('response', resolve);
    request.once('error', reject);
  });
  try {
    // An agent that refuses does not wait for the end of the body.
    if (body) pipeline(body, request).catch(() => {});
    else request.end();
    const answer = await answered;
    if (answer.statusCode === 200) return answer;
    throw await refusal(answer);
  } catch (error) {
    if (error instanceof ApiError) throw error;
    const problem = messageOf(error);
    throw new ApiError('ServiceUnavailable', `node ${node.metadata.name} cannot be reached: ${problem}`);
  }
}

/** Agents know certificates alone: of whoever acts as somebody else, they would see the real user. */
async function connectionTo(config: ClusterConfig): Promise<Omit<ConnectOptions, 'headers'>> {
  if (config.impersonate)
    throw new ApiError(
      'Forbidden',
      `node agents cannot be asked as somebody else, here ${JSON.stringify(config.impersonate.user)}`,
    );
  const { clientCertificate } = await credentialsOf(config, systemClock).current();
  if (clientCertificate === undefined)
    throw new ApiError(
      'Forbidden',
      'node agents take administrators by their certificate; this context has none',
    );
  const { agent, secureContext } = await new Connector(config, systemClock).options();
  return { agent, secureContext, rejectUnauthorized: true };
}

function agentAddress({ metadata, status }: AgentPlace): string {
  const address = status.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  const port = status.daemonEndpoints?.kubeletEndpoint?.Port;
  if (address !== undefined && port !== undefined)
    return `https://${address.includes(':') ? `[${address}]` : address}:${port}`;
  throw new ApiError('ServiceUnavailable', `node ${metadata.name} has not told its address yet`);
}

async function refusal(answer: IncomingMessage): Promise<ApiError> {
  const { statusCode = 500 } = answer;
  const text = (await readBody(answer, maxErrorBytes)).toString();
  try {
    return ApiError.fromStatus(JSON.parse(text), statusCode);
  } catch {
    return ApiError.fromStatus(
      { message: text.slice(0, 500) || `the agent answered ${statusCode}` },
      statusCode,
    );
  }
}
