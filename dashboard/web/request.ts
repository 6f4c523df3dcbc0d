/**
 * Sends requests to the dashboard's server. URLs are relative, because the pages are served at `/` by `gantry
 * dashboard` and at `/ui` by an API server.
 */
import type { Status } from '../../api/meta/api-error.ts';

export class RequestError extends Error {
  readonly isUnauthorized: boolean;

  constructor(message: string, status: number) {
    super(message);
    this.isUnauthorized = status === 401;
  }
}

/**
 * Returns the response if it is successful or 304 Not Modified. Otherwise throws an error with the server's
 * message.
 */
export async function sendRequest(path: string, request: RequestInit = {}, key?: string): Promise<Response> {
  const headers = {
    ...(request.headers as Record<string, string>),
    ...(key === undefined ? {} : { authorization: `Bearer ${key}` }),
  };
  const answer = await fetch(`.${path}`, { ...request, headers });
  if (answer.ok || answer.status === 304) return answer;
  throw new RequestError(((await answer.json()) as Status).message ?? answer.statusText, answer.status);
}
