/** Sends a request to an API server, for callers that handle the status and headers themselves. */
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Readable } from 'node:stream';
import { ApiError } from '../../api/meta/api-error.ts';
import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { ClusterConfig } from '../access/cluster-config.ts';
import { Connector } from '../access/connector.ts';
import { knownServers } from '../access/known-servers.ts';

export interface ServerRequest {
  /** The request must be safe to repeat, because it goes to the next server if one does not respond. */
  method?: string;
  path: string;
  headers?: Record<string, string>;
  /** A function is called once for each server that is tried. */
  body?: Buffer | (() => Readable) | undefined;
  signal: AbortSignal;
}

const idleTimeoutMs = 60_000;

/** Throws ApiError ServiceUnavailable if no server responds. */
export async function requestServer(
  config: ClusterConfig,
  { method = 'GET', path, headers, body, signal }: ServerRequest,
): Promise<IncomingMessage> {
  const { headers: identity, ...connection } = await new Connector(config, systemClock).options();
  const options = {
    ...connection,
    method,
    signal,
    headers: { ...headers, ...identity } as OutgoingHttpHeaders,
    timeout: idleTimeoutMs,
  };
  const problems: string[] = [];
  for (const server of knownServers(config).inOrder())
    try {
      return await new Promise((resolve, reject) => {
        const request = httpsRequest(server.replace(/\/$/, '') + path, options, resolve);
        request.on('timeout', () => request.destroy(new Error(`no data for ${idleTimeoutMs / 1000} s`)));
        request.on('error', reject);
        if (typeof body !== 'function') return void request.end(body);
        const stream = body();
        stream.on('error', (error) => request.destroy(error)).pipe(request);
        request.once('close', () => stream.destroy());
      });
    } catch (error) {
      signal.throwIfAborted();
      problems.push(`cannot reach ${server}: ${messageOf(error)}`);
    }
  throw new ApiError('ServiceUnavailable', problems.join('; '));
}
