/**
 * Posts JSON to an address that a user of a namespace has named. No redirect is followed, and nobody is told what the answer
 * said: either would show the user what only the control plane can reach.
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

/** They say where the message ends and for whom it is. */
const ownHeaders =
  /^(host|connection|content-length|content-type|transfer-encoding|upgrade|te|trailer|expect)$/i;

/** Throws an error that says why it did not arrive. */
export async function post({ url, headers, body, outgoing, signal }: Post): Promise<void> {
  const problem = urlProblem(url);
  if (problem) throw new ApiError('BadRequest', `its url ${problem}`);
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
    const request = open(url, options, (answer) => {
      resolve(answer.statusCode ?? 0);
      answer.destroy();
    });
    request.on('error', reject);
    request.end(text);
  });
  if (status >= 300 && status < 400)
    throw new ApiError('ServiceUnavailable', `answered with ${status}: redirects are not followed`);
  if (status < 200 || status >= 300) throw new ApiError('ServiceUnavailable', `answered with ${status}`);
}

function checkHeader(name: string, value: string): void {
  try {
    validateHeaderName(name);
    validateHeaderValue(name, value);
  } catch {
    throw new ApiError('BadRequest', `the key ${JSON.stringify(name)} of its secret makes no header`);
  }
  if (ownHeaders.test(name))
    throw new ApiError(
      'BadRequest',
      `the key ${JSON.stringify(name)} of its secret is a header that is set here`,
    );
}
