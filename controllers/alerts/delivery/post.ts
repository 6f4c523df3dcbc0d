/**
 * Posts JSON to a user-supplied URL. The URL could point to an endpoint that only the control plane can reach
 * (SSRF). To keep the user from accessing such endpoints, this module never follows redirects and never
 * exposes the response body.
 */
import { request as plainRequest, validateHeaderName, validateHeaderValue } from 'node:http';
import { request as secureRequest } from 'node:https';
import { urlProblem } from '../../../api/kinds/alerts/notify-rules.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Outgoing, portOf } from '../../outgoing/outgoing.ts';

export interface Post {
  url: string;
  headers: Record<string, string>;
  body: unknown;
  outgoing: Outgoing;
  signal: AbortSignal;
}

/** Headers that users may not set, because they control request framing and routing. */
const reservedHeaders =
  /^(host|connection|content-length|content-type|transfer-encoding|upgrade|te|trailer|expect)$/i;

/**
 * Sends an HTTP POST request to an alert receiver. If the request was not delivered, throws an error that
 * states the cause.
 */
export async function post({ url, headers, body, outgoing, signal }: Post): Promise<void> {
  const problem = urlProblem(url);
  if (problem) throw new ApiError('BadRequest', `the receiver's URL ${problem}`);
  for (const [name, value] of Object.entries(headers)) checkHeader(name, value);
  const address = new URL(url);
  const { protocol, hostname, host } = address;
  const target = outgoing.targetOf(hostname, portOf(address));
  const text = JSON.stringify(body);
  const status = await new Promise<number>((resolve, reject) => {
    const open = protocol === 'https:' ? secureRequest : plainRequest;
    const options = {
      method: 'POST',
      headers: {
        ...headers,
        host,
        'content-type': 'application/json',
        'content-length': Buffer.byteLength(text),
      },
      ...(target ? { hostname: target.address, port: target.port, servername: hostname } : {}),
      lookup: outgoing.lookupFor(portOf(address)),
      agent: false,
      signal,
    };
    const request = open(url, options, (response) => {
      resolve(response.statusCode ?? 0);
      response.destroy();
    });
    request.on('error', reject);
    request.end(text);
  });
  if (status >= 300 && status < 400)
    throw new ApiError(
      'ServiceUnavailable',
      `the receiver responded with HTTP ${status}; redirects are not followed`,
    );
  if (status < 200 || status >= 300)
    throw new ApiError('ServiceUnavailable', `the receiver responded with HTTP ${status}`);
}

function checkHeader(name: string, value: string): void {
  try {
    validateHeaderName(name);
    validateHeaderValue(name, value);
  } catch {
    throw new ApiError(
      'BadRequest',
      `key ${JSON.stringify(name)} in the receiver's Secret is not a valid HTTP header; check its name and value`,
    );
  }
  if (reservedHeaders.test(name))
    throw new ApiError(
      'BadRequest',
      `key ${JSON.stringify(name)} in the receiver's Secret is a reserved HTTP header; remove it`,
    );
}
