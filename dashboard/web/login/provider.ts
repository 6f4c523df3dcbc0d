/**
 * The browser's side of an OpenID Connect login (dashboard/server/login-routes.ts). The login state and the
 * refresh token are in session storage, so they are discarded when the tab closes. All tabs share the bearer
 * token, so the tab that has the refresh token renews it for the others.
 */
import { filter, firstValueFrom, fromEvent, merge, timer } from 'rxjs';
import { jsonPost, sendRequest } from '../data/request.ts';
import { currentKey, storeKey } from './key.ts';

interface Tokens {
  idToken: string;
  refreshToken?: string;
}

const begunItem = 'login';
const renewalItem = 'renewal';
let renewing: Promise<void> | undefined;
/** How long to wait for another tab to start a renewal before logging out. */
const otherTabMs = 2000;

/** Tells the other tabs which bearer token the server has rejected, so that one of them renews it. */
const otherTabs = new BroadcastChannel(renewalItem);
otherTabs.onmessage = ({ data: refused }: MessageEvent<string>) => {
  if (sessionStorage.getItem(renewalItem) !== null) void renewLogin(refused);
};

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
  renewing ??= renew(refused).finally(() => {
    renewing = undefined;
  });
  await renewing;
}

export function logOut(): void {
  // If this request fails, the server stops the user's watches after an idle hour.
  sendRequest('/logout', { ...jsonPost({}), keepalive: true }, currentKey()).catch(() => {});
  sessionStorage.removeItem(renewalItem);
  storeKey('');
}

async function renew(refused: string): Promise<void> {
  const isReplaced = (): boolean => currentKey() !== refused;
  const { key, ...renewal } = take<{ provider: string; key: string }>(renewalItem) ?? {
    provider: '',
    key: undefined,
  };
  // If this tab has no refresh token for the rejected login, ask the other tabs. One may have logged in since.
  if (key !== refused) otherTabs.postMessage(refused);
  else
    await navigator.locks.request(renewalItem, { ifAvailable: true }, async (lock) => {
      // Skip if another tab is renewing. A duplicated tab has the same refresh token, which may be single-use.
      if (!lock) return;
      const tokens = await step<Tokens>('renew', renewal).catch(() => undefined);
      if (tokens && !isReplaced()) keep(renewal.provider, tokens);
    });
  const replacements = fromEvent(window, 'storage').pipe(filter(isReplaced));
  while (!isReplaced()) {
    // Check before the wait too: a finished renewal's token takes a moment to reach this tab.
    const wasRenewing = await isAnyTabRenewing();
    await firstValueFrom(merge(replacements, timer(otherTabMs)));
    if (!wasRenewing && !(await isAnyTabRenewing()) && !isReplaced()) return logOut();
  }
}

async function isAnyTabRenewing(): Promise<boolean> {
  const { held = [] } = await navigator.locks.query();
  return held.some(({ name }) => name === renewalItem);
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
