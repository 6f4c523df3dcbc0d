/**
 * Sends requests to the dashboard's server. URLs are relative, because the pages are served at `/` by `gantry
 * dashboard` and at `/ui` by an API server.
 */
import type { Cause, Status } from '../../../api/meta/api-error.ts';

export class RequestError extends Error {
  readonly isUnauthorized: boolean;
  readonly reason: string | undefined;
  readonly causes: readonly Cause[];

  constructor({ message, reason, details }: Partial<Status>, status: number) {
    super(message ?? `the server responded with status ${status}`);
    this.reason = reason;
    this.causes = details?.causes ?? [];
    this.isUnauthorized = status === 401;
  }
}

/** Returns the response if it is successful. Otherwise throws an error with the server's message. */
export async function sendRequest(path: string, request: RequestInit = {}, key?: string): Promise<Response> {
  const headers = {
    ...(request.headers as Record<string, string>),
    ...(key === undefined ? {} : { authorization: `Bearer ${key}` }),
  };
  const answer = await fetch(`.${path}`, { ...request, headers });
  if (answer.ok) return answer;
  throw new RequestError(await answer.json().catch(() => ({})), answer.status);
}

export function jsonPost(body: object): RequestInit {
  return { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
}

/** Appends the parameters that are neither unset nor empty. */
export function withQuery(path: string, parameters: object): string {
  const query = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)));
  return query === '' ? path : `${path}?${query}`;
}
