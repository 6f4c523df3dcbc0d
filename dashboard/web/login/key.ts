/**
 * The key that the dashboard's server asks for. That of `gantry dashboard` comes in the printed address, `#key=…`, and is taken out
 * of it; at an API server's `/ui`, it is a token from a login. It is kept in the browser for this origin alone, so that reloaded
 * pages and new tabs have it too.
 */
const item = 'key';

/** Whether these pages are an API server's, where people log in. */
export const hasLogin = location.pathname.startsWith('/ui/');

/** Empty before any has come. */
export function currentKey(): string {
  return localStorage.getItem(item) ?? '';
}

/** Tells this tab as the browser tells the others. Empty: none. */
export function keepKey(key: string): void {
  if (key === '') localStorage.removeItem(item);
  else localStorage.setItem(item, key);
  dispatchEvent(new StorageEvent('storage', { key: item }));
}

function takeKey(): void {
  const [, key] = /^#key=(.+)$/.exec(location.hash) ?? [];
  // With a login, a link would make its reader somebody else.
  if (key === undefined || hasLogin) return;
  keepKey(key);
  history.replaceState(null, '', '#/');
}

takeKey();
// A new address in a tab that shows the dashboard already loads nothing.
addEventListener('hashchange', takeKey);
