/**
 * The protocol in which HAProxy asks `gantry-ingress` to authenticate a client, over a Unix socket. Each
 * connection carries one question and its verdict. Both are lines of Latin-1 text. Pure functions.
 *
 * The question has the Ingress, the hop count, the method, the path with its query, the request's headers and
 * an empty line. The verdict has a line for each header change, and then the status, which is 200 to forward
 * the request. The status comes last, so an incomplete verdict admits no one.
 */

/** The header that detects loops. It counts how often proxies sent the request where it could return to them. */
export const hopsHeader = 'x-gantry-hops';

export const authTimeoutMs = 30_000;

export type HeaderLine = readonly [name: string, value: string];

export interface AuthQuestion {
  /** The `namespace/name` of the Ingress. */
  ingress: string;
  hops: string;
  method: string;
  /** The normalized path and the query. */
  uri: string;
  /** The names are lowercase. HAProxy has already replaced X-Real-IP and the X-Forwarded headers. */
  headers: readonly HeaderLine[];
}

export interface AuthVerdict {
  status: number;
  /** Whether the backend must not see the Authorization header. */
  hidesCredentials?: boolean;
  /** The headers to add to the request. */
  request?: readonly HeaderLine[];
  /** The headers to add to the response. */
  response?: readonly HeaderLine[];
}

/** Parses HAProxy's authentication request. Returns undefined if the text is still incomplete. */
export function parseQuestion(text: string): AuthQuestion | undefined {
  if (!text.endsWith('\r\n\r\n')) return undefined;
  const [ingress = '', hops = '', method = '', uri = '', ...lines] = text.slice(0, -4).split('\r\n');
  const headers = lines.map((line): HeaderLine => {
    const colon = line.indexOf(':');
    return [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()];
  });
  return { ingress, hops, method, uri, headers };
}

export function headerOf({ headers }: AuthQuestion, wanted: string): string {
  return headers.find(([name]) => name === wanted)?.[1] ?? '';
}

export function verdictText({ status, hidesCredentials, request = [], response = [] }: AuthVerdict): string {
  return [
    ...(hidesCredentials ? ['request r authorization '] : []),
    ...request.map(([name, value]) => `request a ${name} ${value}`),
    ...response.map(([name, value]) => `response a ${name} ${value}`),
    `${status}\n`,
  ].join('\n');
}
