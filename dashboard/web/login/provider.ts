/**
 * The browser's side of an OpenID Connect login (dashboard/server/login-routes.ts). The login state and the
 * refresh token are in session storage, so they are discarded when the tab closes.
 */
import { jsonPost, sendRequest } from '../data/request.ts';
import { currentKey, storeKey } from './key.ts';

interface Tokens {
  idToken: string;
  refreshToken?: string;
}

const begunItem = 'login';
const renewalItem = 'renewal';
let renewing: Promise<void> | undefined;

/** Redirects the browser to the provider's login page. */
export async function beginLogin(provider: string): Promise<void> {
  const { address, ...secrets } = await step<{ address: string }>('begin', { provider });
  sessionStorage.setItem(begunItem, JSON.stringify({ ...secrets, provider, hash: location.hash }));
  location.assign(address);
}

/**
 * Completes the login if the identity provider has just redirected the browser back to the dashboard. It then
 * navigates to the page where the login began. Does nothing if there was no such redirect.
 */
export async function finishLogin(): Promise<void> {
  const { search: query, pathname } = location;
  const begun = take<{ provider: string; hash: string }>(begunItem);
  if (query === '') return;
  history.replaceState(null, '', pathname + (begun?.hash ?? ''));
  if (begun) keep(begun.provider, await step<Tokens>('finish', { ...begun, query }));
}

/**
 * Renews the login. `refused` is the bearer token that the server has just rejected. If the renewal fails,
 * logs the user out. Concurrent calls share one renewal.
 */
export async function renewLogin(refused: string): Promise<void> {
  if (currentKey() !== refused) return;
  renewing ??= renew().finally(() => {
    renewing = undefined;
  });
  await renewing;
}

export function logOut(): void {
  sessionStorage.removeItem(renewalItem);
  storeKey('');
}

async function renew(): Promise<void> {
  const renewal = take<{ provider: string; key: string }>(renewalItem);
  // Log out if the saved refresh token is missing or does not belong to the current login. Another browser
  // tab may have logged out, or logged in as a different user.
  if (!renewal || renewal.key !== currentKey()) return logOut();
  const { key: _key, ...asked } = renewal;
  await step<Tokens>('renew', asked).then((tokens) => keep(renewal.provider, tokens), logOut);
}

function keep(provider: string, { idToken: key, refreshToken }: Tokens): void {
  if (refreshToken) sessionStorage.setItem(renewalItem, JSON.stringify({ provider, refreshToken, key }));
  storeKey(key);
}

function take<T>(item: string): T | null {
  const text = sessionStorage.getItem(item);
  sessionStorage.removeItem(item);
  return JSON.parse(text ?? 'null');
}

async function step<T>(name: string, fields: object): Promise<T> {
  return (await sendRequest(`/login/${name}`, jsonPost(fields))).json();
}
