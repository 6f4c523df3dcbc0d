/** Entry point of the dashboard's web pages, which `gantry dashboard` and an API server's `/ui` serve. */
import { render } from 'preact';
import { App } from './app/app.tsx';
import { hasLogin } from './login/key.ts';
import { LoggedIn } from './login/login.tsx';
import { finishLogin } from './login/provider.ts';

if (hasLogin) {
  const problem = await finishLogin().catch(({ message }: Error) => message);
  render(
    <LoggedIn problem={problem ?? undefined}>
      <App />
    </LoggedIn>,
    document.body,
  );
} else render(<App />, document.body);
