/** A local OpenID Connect provider, and a simulated browser user who logs in to it. */
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from 'jose';
import { createCertificateAuthority, issueCertificate } from '../../api/server/access/pki.ts';
import { providerFetch } from '../../lib/provider-fetch.ts';

export const clientId = 'gantry-cli';
/** A second client, which has a secret, may request only some scopes, and accepts only `strictRedirect`. */
export const strictClient = { clientId: 'strict', clientSecret: 'se/cr+et' };

export interface TokenProvider {
  url: string;
  /** The PEM certificate of the CA that signed the provider's TLS certificate. */
  ca: string;
  /** Returns an ID token signed by the provider, with `claims` added to the standard ones. */
  token(claims?: JWTPayload): Promise<string>;
  /** Returns how many times the provider's signing keys were requested. */
  asked(): number;
  /** Sets whether the provider leaves all requests unanswered. */
  hang(isHanging: boolean): void;
  /** Returns how many requests arrived while the provider was hanging. */
  unanswered(): number;
  /** Sets whether the device flow deviates from RFC 8628 as Google's does. */
  imitateGoogle(isImitating: boolean): void;
  /** Resolves when the provider, imitating Google, next answers a client that its device login is pending. */
  nextPendingAnswer(): Promise<void>;
  stop(): Promise<void>;
}

/** The part of oidc-provider that is used here. The package has no type declarations. */
type ProviderClass = new (
  url: string,
  options: object,
) => {
  callback(): RequestListener;
  use(
    middleware: (
      context: { status: number; body?: Record<string, unknown> },
      next: () => Promise<void>,
    ) => Promise<void>,
  ): void;
};

/**
 * Starts the provider. `page` is the redirect URI of a web client. If unset, the client is a native one with
 * a loopback redirect.
 */
export async function startTokenProvider({
  page,
  strictRedirect = 'https://strict.test/',
}: {
  page?: string;
  strictRedirect?: string;
} = {}): Promise<TokenProvider> {
  const authority = await createCertificateAuthority();
  const serving = await issueCertificate(authority, {
    commonName: 'provider',
    hosts: ['127.0.0.1'],
    usage: 'server',
    days: 1,
  });
  let answer: RequestListener = () => {};
  let isHanging = false;
  let isGoogle = false;
  let onPendingAnswer = (): void => {};
  let asked = 0;
  let unanswered = 0;
  const server = createServer({ cert: serving.certPem, key: serving.keyPem }, (request, response) => {
    if (request.url === '/jwks') asked++;
    if (isHanging) unanswered++;
    else answer(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { privateKey } = await generateKeyPair('RS256', { extractable: true });
  const key = { ...(await exportJWK(privateKey)), kid: 'one', alg: 'RS256', use: 'sig' };
  const { default: Provider } = (await import('oidc-provider' as string)) as { default: ProviderClass };
  const provider = new Provider(url, {
    jwks: { keys: [key] },
    clients: [
      {
        client_id: clientId,
        application_type: page ? 'web' : 'native',
        token_endpoint_auth_method: 'none',
        redirect_uris: [page ?? 'http://127.0.0.1/callback'],
        grant_types: ['authorization_code', 'refresh_token', 'urn:ietf:params:oauth:grant-type:device_code'],
      },
      {
        client_id: strictClient.clientId,
        client_secret: strictClient.clientSecret,
        redirect_uris: [strictRedirect],
        scope: 'openid email',
        grant_types: ['authorization_code', 'refresh_token'],
      },
    ],
    // Like most providers, issue refresh tokens without `prompt=consent`.
    issueRefreshToken: () => true,
    scopes: ['openid', 'offline_access', 'email', 'groups'],
    claims: { openid: ['sub'], email: ['email', 'email_verified'], groups: ['groups'] },
    conformIdTokenClaims: false,
    features: { deviceFlow: { enabled: true } },
    findAccount: (_context: unknown, id: string) => ({
      accountId: id,
      claims: () => ({ sub: id, email: `${id}@example.com`, email_verified: true, groups: ['team-a'] }),
    }),
  });
  provider.use(async (context, next) => {
    await next();
    if (!isGoogle) return;
    const { verification_uri, verification_uri_complete: _complete, ...rest } = context.body ?? {};
    if (verification_uri) context.body = { ...rest, verification_url: verification_uri, interval: 1 };
    if (rest['error'] !== 'authorization_pending') return;
    context.status = 428;
    onPendingAnswer();
  });
  answer = provider.callback();
  return {
    url,
    ca: authority.certPem,
    token: (claims = {}) =>
      new SignJWT({ sub: 'anna', ...claims })
        .setProtectedHeader({ alg: 'RS256', kid: 'one' })
        .setIssuer(url)
        .setAudience(clientId)
        .setIssuedAt()
        .setExpirationTime('5m')
        .sign(privateKey),
    asked: () => asked,
    unanswered: () => unanswered,
    hang: (hanging) => {
      isHanging = hanging;
    },
    imitateGoogle: (isImitating) => {
      isGoogle = isImitating;
    },
    nextPendingAnswer: () =>
      new Promise((resolve) => {
        onPendingAnswer = resolve;
      }),
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/**
 * Acts as a browser: opens `address`, logs in, accepts every prompt and follows the final redirect. Returns the last
 * page, which is the login form if the provider has refused the password.
 */
export async function logInAs(
  login: string,
  {
    address,
    ca,
    code = '',
    password = 'any',
  }: { address: string; ca: string; code?: string; password?: string },
): Promise<string> {
  // Providers call the name's field `login` or `user`.
  const typed = { login, user: login, password, user_code: code };
  let passwordForms = 0;
  const open = providerFetch({ ca });
  const cookies = new Map<string, string>();
  let [url, form]: [string, Record<string, string> | undefined] = [address, undefined];
  for (let step = 0; step < 20; step++) {
    // A plain HTTP URL is the loopback callback of the program that started the login.
    if (url.startsWith('http:')) return (await fetch(url)).text();
    const answer = await open(url, {
      method: form ? 'POST' : 'GET',
      headers: {
        cookie: [...cookies].map((pair) => pair.join('=')).join('; '),
        'content-type': 'application/x-www-form-urlencoded',
      },
      ...(form ? { body: new URLSearchParams(form) } : {}),
    });
    for (const cookie of answer.headers.getSetCookie()) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(cookie) ?? [];
      cookies.set(name, value);
    }
    const next = answer.headers.get('location');
    const page = await answer.text();
    const action = /<form[^>]*action="([^"]+)"/.exec(page)?.[1];
    if (page.includes('name="password"') && ++passwordForms > 1) return page;
    if (next) [url, form] = [new URL(next, url).href, undefined];
    else if (action) {
      const hidden = page.matchAll(/<input[^>]*type="hidden"[^>]*name="([^"]+)"[^>]*value="([^"]*)"/g);
      const fields = Object.fromEntries([...hidden].map(([, name = '', value = '']) => [name, value]));
      [url, form] = [new URL(action, url).href, { ...typed, ...fields }];
    } else return page;
  }
  throw new Error(`the provider never came to an end: ${url}`);
}
