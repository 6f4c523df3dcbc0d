/** The login form, and the name of the logged-in user in the navigation bar. */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useFetched } from '../data/fetched.ts';
import { RequestError, sendRequest } from '../data/request.ts';
import { Notice } from '../ui/panels.tsx';
import { currentKey, storeKey } from './key.ts';
import { beginLogin, logOut } from './provider.ts';

/**
 * Renders the children if the user is logged in, and otherwise the login form. `problem` is the error of a
 * login that has just failed.
 */
export function LoggedIn({
  problem,
  children,
}: {
  problem: string | undefined;
  children: ComponentChildren;
}) {
  const [key, setKey] = useState(currentKey);
  useEffect(() => {
    const follow = (): void => setKey(currentKey());
    addEventListener('storage', follow);
    follow();
    return () => removeEventListener('storage', follow);
  }, []);
  return key === '' ? <Login problem={problem} /> : children;
}

export function User() {
  const { data } = useFetched<{ name: string }>('/user', { everyMs: 60_000 });
  return (
    <span class="stack">
      {data?.name}
      <button type="button" onClick={logOut}>
        Log out
      </button>
    </span>
  );
}

function Login({ problem }: { problem: string | undefined }) {
  const { data: providers = [] } = useFetched<string[]>('/login', { everyMs: 60_000 });
  const [token, setToken] = useState('');
  const [error, setError] = useState(problem);
  const show = ({ message }: Error): void => setError(message);
  const submit = (event: Event): void => {
    event.preventDefault();
    logInWithToken(token.trim()).catch(show);
  };
  return (
    <main class="login card">
      <h1>Log in to Gantry</h1>
      {error && <Notice type="error">{error}</Notice>}
      {providers.map((provider) => (
        <button
          key={provider}
          type="button"
          class="primary"
          onClick={() => void beginLogin(provider).catch(show)}
        >
          Log in with {provider.replace('https://', '')}
        </button>
      ))}
      <form class="stack" onSubmit={submit}>
        <label for="token">Token</label>
        <input
          id="token"
          type="password"
          autocomplete="off"
          required
          onInput={({ currentTarget }) => setToken(currentTarget.value)}
        />
        <button type="submit">Log in with the token</button>
      </form>
      <p class="quiet">
        <code>kubectl create token ACCOUNT</code> prints a token. If you have a kubeconfig,{' '}
        <code>gantry dashboard</code> needs no login.
      </p>
    </main>
  );
}

async function logInWithToken(token: string): Promise<void> {
  const refused = new Error('The token is invalid or has expired.');
  if (!/^[\x21-\x7e]+$/.test(token)) throw refused;
  await sendRequest('/user', {}, token).catch((error: unknown) => {
    throw error instanceof RequestError && error.isUnauthorized ? refused : error;
  });
  storeKey(token);
}
