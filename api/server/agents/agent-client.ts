/** The production NodeClient: connects to node agents over HTTPS with the API server's client certificate. */

import type { IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import { createSecureContext } from 'node:tls';
import { agentError, unreachable } from './agent-error.ts';
import { openAgentStream } from './agent-stream.ts';
import type { NodeClient } from './node-client.ts';

export interface AgentClientOptions {
  /**
   * The client certificate that the API server presents to node agents, in PEM format like the other fields
   * here.
   */
  cert: string;
  key: string;
  ca: string;
}

const connectTimeoutMs = 5000;

export interface AgentClient extends NodeClient {
  /** Replaces the TLS credentials that are used for new connections. */
  renew(options: AgentClientOptions): void;
  close(): void;
}

export function createAgentClient(identity: AgentClientOptions): AgentClient {
  const agentWith = ({ cert, key, ca }: AgentClientOptions): Agent =>
    new Agent({ secureContext: createSecureContext({ cert, key, ca }), keepAlive: true, maxFreeSockets: 16 });
  let agent = agentWith(identity);
  return {
    renew(renewed) {
      // The previous `https.Agent` is not destroyed, so its open streams continue until they finish.
      agent = agentWith(renewed);
    },
    async stream(url, signal, body) {
      const response = await sendRequest(url, { agent, signal, body });
      if (response.statusCode === 200) return response;
      throw await agentError(response);
    },
    openStream: (url, options) => openAgentStream(agent, url, options),
    close: () => agent.destroy(),
  };
}

function sendRequest(
  url: URL,
  { agent, signal, body }: { agent: Agent; signal: AbortSignal; body: Buffer | undefined },
): Promise<IncomingMessage> {
  const method = body ? 'POST' : 'GET';
  return new Promise((resolve, reject) => {
    const request = httpsRequest(url, { method, agent, signal, timeout: connectTimeoutMs }, (response) => {
      // Disable the idle timeout, because a followed log may produce no output for hours.
      request.setTimeout(0);
      resolve(response);
    });
    request.once('timeout', () =>
      request.destroy(new Error(`no response within ${connectTimeoutMs / 1000} s`)),
    );
    request.once('error', (error) => reject(unreachable(url, error)));
    request.end(body);
  });
}
