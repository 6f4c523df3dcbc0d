/**
 * Stores the key (bearer token) that authenticates requests to the dashboard's server. The key is kept in
 * local storage, so that reloaded pages and new tabs can use it.
 *
 * With `gantry dashboard`, the key arrives in the URL fragment (`#key=…`) and is then removed from the URL.
 * When an API server serves the dashboard at `/ui`, the key is the token that the user gets by logging in.
 */
const item = 'key';

/** Whether the dashboard is served by an API server, at `/ui`. If so, users have to log in. */
export const hasLogin = location.pathname.startsWith('/ui/');

/** Returns the dashboard key (a bearer token) from local storage, or an empty string if none is stored. */
export function currentKey(): string {
  return localStorage.getItem(item) ?? '';
}

/**
 * Saves the user's bearer token (`key`) in local storage, or removes the saved token if `key` is empty. The
 * browser then sends a storage event only to other tabs, so this function dispatches one in this tab.
 */
export function storeKey(key: string): void {
  if (key === '') localStorage.removeItem(item);
  else localStorage.setItem(item, key);
  dispatchEvent(new StorageEvent('storage', { key: item }));
}

function takeKey(): void {
  const [, key] = /^#key=(.+)$/.exec(location.hash) ?? [];
  // If the dashboard requires a login, ignore a bearer token in the URL (`#key=…`). Otherwise an attacker
  // could send a link that logs the user in to another account.
  if (key === undefined || hasLogin) return;
  storeKey(key);
  history.replaceState(null, '', '#/');
}

takeKey();
// The user may open a URL with a new key in a tab that already shows the dashboard. That changes only the URL
// fragment and does not reload the page, so also read the key whenever the fragment changes.
addEventListener('hashchange', takeKey);
