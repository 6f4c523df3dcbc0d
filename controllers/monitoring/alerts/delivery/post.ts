/**
 * Posts JSON to a user-supplied URL. The URL could point to an endpoint that only the control plane can reach
 * (SSRF). To keep the user from accessing such endpoints, this module never follows redirects and never
 * exposes the response body.
 */
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { urlProblem } from '../../../../api/kinds/alerts/notify-rules.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { type Outgoing, sendGuarded } from '../../../toolkit/outgoing/outgoing.ts';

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
  const response = await sendGuarded(outgoing, new URL(url), {
    method: 'POST',
    headers: { ...headers, 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal,
  });
  response.destroy();
  const { statusCode: status = 0 } = response;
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
