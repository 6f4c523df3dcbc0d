/** The login form, and the name of the logged-in user in the navigation bar. */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { usePolled } from '../polled.ts';
import { RequestError, sendRequest } from '../request.ts';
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
  const { data } = usePolled<{ name: string }>('/user', { everyMs: 60_000 });
  return (
    <span class="choices user">
      {data?.name}
      <button type="button" onClick={logOut}>
        Log out
      </button>
    </span>
  );
}

function Login({ problem }: { problem: string | undefined }) {
  const { data: providers = [] } = usePolled<string[]>('/login', { everyMs: 60_000 });
  const [token, setToken] = useState('');
  const [error, setError] = useState(problem);
  const show = ({ message }: Error): void => setError(message);
  const submit = (event: Event): void => {
    event.preventDefault();
    logInWithToken(token.trim()).catch(show);
  };
  return (
    <main class="login">
      <h1>Log in to Gantry</h1>
      {error && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      {providers.map((provider) => (
        <p key={provider} class="choices">
          <button type="button" onClick={() => void beginLogin(provider).catch(show)}>
            Log in with {provider.replace('https://', '')}
          </button>
        </p>
      ))}
      <form class="choices" onSubmit={submit}>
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
