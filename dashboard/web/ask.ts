/** What the pages ask their server, with the key. */
import { answerTo, Refusal } from './answer.ts';
import { currentKey, hasLogin } from './login/key.ts';
import { logOut, renewLogin } from './login/provider.ts';

/** Throws an Error with the server's message. A login that is over is renewed on the way, where it can be. */
export async function ask(path: string, request: RequestInit = {}): Promise<Response> {
  const key = currentKey();
  try {
    return await answerTo(path, request, key);
  } catch (error) {
    if (!endsLogin(error)) throw error;
    await renewLogin(key);
    if (currentKey() === '') throw error;
  }
  return answerTo(path, request, currentKey()).catch((error: unknown) => {
    // A provider may go on giving tokens that the cluster takes no more.
    if (endsLogin(error)) logOut();
    throw error;
  });
}

const endsLogin = (error: unknown): boolean => hasLogin && error instanceof Refusal && error.isUnauthorized;

/** Hands each part of the answer to `take`, as it comes. */
export async function askForText(
  path: string,
  take: (text: string) => void,
  request: RequestInit = {},
): Promise<void> {
  const { body } = await ask(path, request);
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) take(part.value);
}
