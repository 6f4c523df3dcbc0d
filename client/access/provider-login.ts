/**
 * How a person gets tokens from an OpenID Connect provider: in a browser, which brings the answer back to this machine
 * (authorization code with PKCE), or on another device with a short code. The protocol is openid-client's.
 */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Configuration, TokenEndpointResponse } from 'openid-client';
import { ApiError } from '../../api/meta/api-error.ts';
import { ProviderUnavailableError, providerFetch } from '../../lib/provider-fetch.ts';
import type { Client } from '../client.ts';

type Discovered = [typeof import('openid-client'), Configuration];

export interface Provider {
  url: string;
  clientId: string;
  /** PEM; absent: a public authority. */
  certificateAuthority?: string;
}

export interface Tokens {
  idToken: string;
  /** Absent where the provider gives none: then people log in again each time. */
  refreshToken?: string;
}

export interface LoginOptions {
  signal: AbortSignal;
  /** Where there is no browser. */
  device: boolean;
  /** Tells the person what to do. */
  tell(text: string): void;
}

/** Asked for where the provider knows them. */
const scopes = ['openid', 'email', 'profile', 'groups', 'offline_access'];
const patienceMs = 10 * 60_000;

/** Those that the cluster trusts; anybody may ask. */
export async function providersOf(client: Client): Promise<Provider[]> {
  return ((await client.raw('/login-providers')) as { providers: Provider[] }).providers;
}

/** Whoever begins a login keeps these until the person comes back. */
export type LoginSecrets = Record<'verifier' | 'state' | 'nonce', string>;

export interface BegunLogin extends LoginSecrets {
  /** Where she logs in. */
  address: string;
}

/** Throws ApiError Unauthorized when the provider refuses, or nobody logs in. */
export async function logInWith(provider: Provider, options: LoginOptions): Promise<Tokens> {
  return explained(provider, async () => {
    const log = options.device ? logInByCode : logInByBrowser;
    return tokensOf(await log(await configurationOf(provider), options));
  });
}

/** For a browser that is to come back to a page of ours. Throws ApiError Unauthorized. */
export function beginLogin(provider: Provider, redirectUri: string): Promise<BegunLogin> {
  return explained(provider, async () => begin(await configurationOf(provider), redirectUri));
}

/** `answer`: where the provider has sent the browser. Throws ApiError Unauthorized. */
export function finishLogin(provider: Provider, begun: LoginSecrets, answer: URL): Promise<Tokens> {
  return explained(provider, async () =>
    tokensOf(await finish(await configurationOf(provider), begun, answer)),
  );
}

/** Throws ApiError Unauthorized when the provider takes the token no more. */
export function renewTokens(provider: Provider, refreshToken: string): Promise<Tokens> {
  return explained(provider, async () => {
    const [library, config] = await configurationOf(provider);
    return { refreshToken, ...tokensOf(await library.refreshTokenGrant(config, refreshToken)) };
  });
}

async function configurationOf({ url, clientId, certificateAuthority: ca }: Provider): Promise<Discovered> {
  const library = await import('openid-client');
  const config = await library.discovery(new URL(url), clientId, undefined, library.None(), {
    [library.customFetch]: providerFetch({ ca }),
  });
  return [library, config];
}

function scopeOf(config: Configuration): string {
  const known = config.serverMetadata().scopes_supported ?? ['openid'];
  return scopes.filter((each) => known.includes(each)).join(' ');
}

async function begin([library, config]: Discovered, redirectUri: string): Promise<BegunLogin> {
  const [verifier, state, nonce] = [
    library.randomPKCECodeVerifier(),
    library.randomState(),
    library.randomNonce(),
  ];
  const scope = scopeOf(config);
  const address = library.buildAuthorizationUrl(config, {
    scope,
    state,
    nonce,
    redirect_uri: redirectUri,
    code_challenge: await library.calculatePKCECodeChallenge(verifier),
    code_challenge_method: 'S256',
    // Some give a lasting token only to who was asked.
    ...(scope.includes('offline_access') ? { prompt: 'consent' } : {}),
  }).href;
  return { address, verifier, state, nonce };
}

function finish(
  [library, config]: Discovered,
  { verifier, state, nonce }: LoginSecrets,
  answer: URL,
): Promise<TokenEndpointResponse> {
  return library.authorizationCodeGrant(config, answer, {
    pkceCodeVerifier: verifier,
    expectedState: state,
    expectedNonce: nonce,
    idTokenExpected: true,
  });
}

type Flow = (provider: Discovered, options: LoginOptions) => Promise<TokenEndpointResponse>;

const logInByBrowser: Flow = async (provider, { signal, tell }) => {
  const loopback = await listenForAnswer(signal);
  try {
    const begun = await begin(provider, loopback.address);
    tell(`Log in at this address, which a browser on this machine can open:\n\n  ${begun.address}\n\n`);
    return await finish(provider, begun, await loopback.answer);
  } finally {
    loopback.close();
  }
};

const logInByCode: Flow = async ([library, config], { signal, tell }) => {
  if (!config.serverMetadata().device_authorization_endpoint)
    throw new ApiError('Unauthorized', 'it gives no codes for devices: log in without --device');
  const asked = await library.initiateDeviceAuthorization(config, { scope: scopeOf(config) });
  tell(`Open ${asked.verification_uri} on any device, and enter the code ${asked.user_code}\n`);
  return library.pollDeviceAuthorizationGrant(config, asked, undefined, { signal });
};

interface Loopback {
  address: string;
  /** With what the provider says in its query. */
  answer: Promise<URL>;
  close(): void;
}

/** On an address that only this machine reaches, and any free port (RFC 8252). */
async function listenForAnswer(signal: AbortSignal): Promise<Loopback> {
  const server = createServer();
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', resolve);
  });
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}/callback`;
  const ended = AbortSignal.any([signal, AbortSignal.timeout(patienceMs)]);
  const answer = new Promise<URL>((resolve, reject) => {
    ended.addEventListener('abort', () => reject(new ApiError('Unauthorized', 'nobody has logged in')));
    server.on('request', ({ url = '/' }, response) => {
      const asked = new URL(url, address);
      const isAnswer = asked.pathname === '/callback';
      response.writeHead(isAnswer ? 200 : 404, { 'content-type': 'text/plain', connection: 'close' });
      response.end(isAnswer ? 'You can close this page and go back to the terminal.\n' : '');
      if (isAnswer) resolve(asked);
    });
  });
  answer.catch(() => {});
  return { address, answer, close: () => void server.close() };
}

function tokensOf({ id_token: idToken, refresh_token: refreshToken }: TokenEndpointResponse): Tokens {
  if (!idToken) throw new ApiError('Unauthorized', 'it gave no ID token');
  return { idToken, ...(refreshToken ? { refreshToken } : {}) };
}

async function explained<T>({ url }: Provider, act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    const { error_description: said, message } = error as Error & { error_description?: string };
    const { cause } = error as Error;
    const why = said ?? (cause instanceof ProviderUnavailableError ? cause.message : message);
    throw new ApiError('Unauthorized', `no login with ${url}: ${why}`, {}, error);
  }
}
