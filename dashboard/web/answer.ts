/** One request to the pages' server, wherever that is: at the root of `gantry dashboard`, or below an API server's `/ui`. */
import type { Status } from '../../api/meta/api-error.ts';

export class Refusal extends Error {
  readonly isUnauthorized: boolean;

  constructor(message: string, status: number) {
    super(message);
    this.isUnauthorized = status === 401;
  }
}

/** Throws a Refusal with the server's message. An answer that has not changed is one, too. */
export async function answerTo(path: string, request: RequestInit = {}, key?: string): Promise<Response> {
  const headers = {
    ...(request.headers as Record<string, string>),
    ...(key === undefined ? {} : { authorization: `Bearer ${key}` }),
  };
  const answer = await fetch(`.${path}`, { ...request, headers });
  if (answer.ok || answer.status === 304) return answer;
  throw new Refusal(((await answer.json()) as Status).message ?? answer.statusText, answer.status);
}
