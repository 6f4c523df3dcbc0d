/** Authenticated requests from the pages to the dashboard's server. */

import { currentKey, hasLogin } from '../login/key.ts';
import { logOut, renewLogin } from '../login/provider.ts';
import { RequestError, sendRequest } from './request.ts';

/**
 * Sends a request with the stored bearer token. If the login has expired, tries to renew it and sends the
 * request again. If the request fails, throws an Error with the server's message.
 */
export async function authenticatedRequest(path: string, request: RequestInit = {}): Promise<Response> {
  const key = currentKey();
  try {
    return await sendRequest(path, request, key);
  } catch (error) {
    if (!endsLogin(error)) throw error;
    await renewLogin(key);
    if (currentKey() === '') throw error;
  }
  return sendRequest(path, request, currentKey()).catch((error: unknown) => {
    // If the retry is also unauthorized, log the user out. Renewing again might not help: the identity
    // provider may keep issuing tokens that the cluster no longer accepts.
    if (endsLogin(error)) logOut();
    throw error;
  });
}

const endsLogin = (error: unknown): boolean =>
  hasLogin && error instanceof RequestError && error.isUnauthorized;

/** Streams the response, calling `take` with each chunk of text. */
export async function streamText(
  path: string,
  take: (text: string) => void,
  request: RequestInit = {},
): Promise<void> {
  const { body } = await authenticatedRequest(path, request);
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) take(part.value);
}
