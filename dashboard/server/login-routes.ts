/**
 * Routes for logging in from the browser, with the same OpenID Connect providers as `gantry login`. The
 * server keeps no login state: the page holds it, so any server can finish a login.
 *
 *   GET  /login          the URLs of the providers
 *   POST /login/begin    {provider} → BegunLogin
 *   POST /login/finish   {provider, verifier, state, nonce, query} → Tokens
 *   POST /login/renew    {provider, refreshToken} → Tokens
 *   GET  /user           the name of the authenticated user
 */
import { beginLogin, finishLogin, type Provider, renewTokens } from '../../client/access/provider-login.ts';
import type { Client } from '../../client/client.ts';
import type { HttpServer } from '../../client/transport/http-server.ts';
import { type Authenticator, keyOf } from './authenticator.ts';
import { fieldsIn, invalid, requiredText } from './request-fields.ts';

export const loginPaths = ['/login', '/login/begin', '/login/finish', '/login/renew'];

interface Step {
  provider: Provider;
  /** The redirect URI, to which the identity provider sends the user's browser after the login. */
  page: string;
  /** Returns a string field of the body. Throws ApiError BadRequest if it is missing or empty. */
  text: (field: string) => string;
}

export function serveLogin(
  server: HttpServer,
  authenticator: Authenticator,
  providers: () => Promise<Provider[]>,
): void {
  const serve = (path: string, answer: (step: Step) => Promise<object>) =>
    server.post<{ Body: string | undefined }>(path, async ({ body = '', raw }) => {
      const fields = fieldsIn(body);
      const text = (field: string): string => requiredText(fields, field);
      // Contact only identity providers that the cluster trusts. Never contact an arbitrary URL taken from
      // the request.
      const provider = (await providers()).find(({ url }) => url === text('provider'));
      if (!provider) throw invalid('provider', 'must be an identity provider that the cluster trusts');
      return answer({ provider, text, page: `${authenticator.originOf(raw)}/ui/` });
    });
  server.get('/login', async () => (await providers()).map(({ url }) => url));
  serve('/login/begin', ({ provider, page }) => beginLogin(provider, page));
  serve('/login/finish', ({ provider, page, text }) => {
    const secrets = { verifier: text('verifier'), state: text('state'), nonce: text('nonce') };
    return finishLogin(provider, secrets, new URL(`${page}?${new URLSearchParams(text('query'))}`));
  });
  serve('/login/renew', ({ provider, text }) => renewTokens(provider, text('refreshToken')));
  server.get('/user', async (request) => {
    const { client } = await authenticator.viewerOf(keyOf(request));
    return { name: await nameOf(client) };
  });
}

/**
 * Returns the client's user name, as the API server authenticates it. Rejects with ApiError Unauthorized for
 * invalid credentials.
 */
export async function nameOf(client: Client): Promise<string> {
  const apiVersion = 'authentication.k8s.io/v1';
  const review = (await client.raw(`/apis/${apiVersion}/selfsubjectreviews`, {
    method: 'POST',
    body: { apiVersion, kind: 'SelfSubjectReview' },
  })) as { status: { userInfo: { username: string } } };
  return review.status.userInfo.username;
}
