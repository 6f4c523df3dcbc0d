/** A Gitea server on one of the separate machines, which have no route out. It has one user, who is an administrator. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { SeparateMachine } from '../e2e/separate-machines.ts';
import { eventually } from './eventually.ts';

export const giteaProgram = resolve(
  import.meta.dirname,
  '../../node_modules/.cache/test-tools/gitea/bin/gitea',
);
export const giteaLogin = { user: 'developer', password: 'correct-horse' };

/** Runs a program as a user other than root, without capabilities. It can still read the checkout. */
export const withoutRoot = ['unshare', '--user', '--map-user=65534', '--map-group=65534'];

/** `webhookProxy` receives the webhooks, whose host names are not in DNS. */
export async function startGitea(machine: SeparateMachine, webhookProxy: string) {
  const [home, url] = [join(machine.directory, 'gitea'), `http://${machine.address}:3000`];
  const { user, password } = giteaLogin;
  mkdirSync(home);
  writeFileSync(
    join(home, 'app.ini'),
    `[server]\nHTTP_ADDR = ${machine.address}\nROOT_URL = ${url}\nOFFLINE_MODE = true\nDISABLE_SSH = true
[database]\nDB_TYPE = sqlite3
[security]\nINSTALL_LOCK = true
[cron.update_checker]\nENABLED = false
[webhook]\nALLOWED_HOST_LIST = *\nPROXY_URL = ${webhookProxy}\nPROXY_HOSTS = **\n`,
  );
  const gitea = (...args: string[]) =>
    machine.start(
      ...withoutRoot,
      'env',
      `HOME=${home}`,
      giteaProgram,
      '-w',
      home,
      '-c',
      join(home, 'app.ini'),
      ...args,
    );
  await gitea('migrate');
  const account = [`--username=${user}`, `--password=${password}`, `--email=${user}@example.com`];
  await gitea('admin', 'user', 'create', ...account, '--admin', '--must-change-password=false');
  const server = gitea('web');
  const ended = server.catch(() => {});
  await eventually('Gitea answers', () => machine.ask(`${url}/api/healthz`));
  return {
    url,
    async post(path: string, body: object): Promise<void> {
      const flags = ['--fail-with-body', '--user', `${user}:${password}`, '--json', JSON.stringify(body)];
      await machine.start('curl', '-sS', '--noproxy', '*', ...flags, `${url}/api/v1${path}`);
    },
    async stop(): Promise<void> {
      server.kill('SIGKILL');
      await ended;
    },
  };
}
