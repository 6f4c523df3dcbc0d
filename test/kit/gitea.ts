/** A Gitea server on a machine of a world. It has one user, who is an administrator, and ends with the machine. */
import { resolve } from 'node:path';
import { eventually } from './eventually.ts';
import type { Machine } from './world/machine.ts';

const inTools = 'gitea/bin/gitea';
export const giteaProgram = resolve(import.meta.dirname, '../../node_modules/.cache/test-tools', inTools);
export const giteaLogin = { user: 'developer', password: 'correct-horse' };

export async function startGitea({ address, user: account }: Machine) {
  const url = `http://${address}:3000`;
  const { user, password } = giteaLogin;
  await account.write({
    'gitea/app.ini': `[server]\nHTTP_ADDR = ${address}\nROOT_URL = ${url}\nOFFLINE_MODE = true\nDISABLE_SSH = true
[database]\nDB_TYPE = sqlite3
[security]\nINSTALL_LOCK = true
[cron.update_checker]\nENABLED = false
[webhook]\nALLOWED_HOST_LIST = *\n`,
  });
  const gitea = `/opt/tools/${inTools} -w ~/gitea -c ~/gitea/app.ini`;
  const login = `--username=${user} --password=${password} --email=${user}@example.com`;
  await account.sh(
    `${gitea} migrate; ${gitea} admin user create ${login} --admin --must-change-password=false`,
  );
  await account.background(`exec ${gitea} web`);
  await eventually('Gitea answers', () => account.sh(`curl -fsS ${url}/api/healthz`));
  return {
    url,
    async post(path: string, body: object): Promise<void> {
      const command = `curl -sS --fail-with-body --user ${user}:${password} --json @- ${url}/api/v1${path}`;
      await account.sh(command, { input: JSON.stringify(body) });
    },
  };
}
