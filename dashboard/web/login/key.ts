/**
 * Stores the key (bearer token) that authenticates requests to the dashboard's server. The key is kept in
 * local storage, so that reloaded pages and new tabs can use it.
 *
 * With `gantry dashboard`, the key arrives in the URL fragment (`#key=…`) and is then removed from the URL.
 * When an API server serves the dashboard at `/ui`, the key is the token that the user gets by logging in.
 */
const item = 'key';

/** Whether an API server serves these pages, in which case users have to log in. */
export const hasLogin = location.pathname.startsWith('/ui/');

/** Returns the dashboard key (a bearer token) from local storage, or an empty string if none is stored. */
export function currentKey(): string {
  return localStorage.getItem(item) ?? '';
}

/**
 * Stores the key (bearer token), or removes the stored key if `key` is empty. Also dispatches a storage event
 * in this tab, because the browser sends that event only to other tabs.
 */
export function storeKey(key: string): void {
  if (key === '') localStorage.removeItem(item);
  else localStorage.setItem(item, key);
  dispatchEvent(new StorageEvent('storage', { key: item }));
}

function takeKey(): void {
  const [, key] = /^#key=(.+)$/.exec(location.hash) ?? [];
  // If the dashboard requires a login, ignore any access key in the URL. Otherwise a crafted link could log
  // the user in to another account.
  if (key === undefined || hasLogin) return;
  storeKey(key);
  history.replaceState(null, '', '#/');
}

takeKey();
// The user may open a URL with a new key in a tab that already shows the dashboard. That changes only the URL
// fragment and does not reload the page, so also read the key whenever the fragment changes.
addEventListener('hashchange', takeKey);
