// @module-tag release
/** Users of an LDAP directory log in through an identity provider, as docs/security/authentication.md describes. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { needs } from '../../kit/prerequisites.ts';
import { logInAs } from '../../kit/token-provider.ts';
import { builtCommand } from '../built-command.ts';
import { LocalCluster } from '../local-cluster.ts';
import { type LdapProvider, ldapPrerequisites, startLdapProvider } from './ldap-provider.ts';

describe('OpenLDAP behind LemonLDAP::NG', needs(...ldapPrerequisites), () => {
  const cluster = new LocalCluster('ldap');
  let provider: LdapProvider;

  /** Returns a function that runs commands in a new home directory, which has the team's kubeconfig. */
  async function account(name: string) {
    const home = join(cluster.directory, '..', name);
    mkdirSync(home);
    const script = `#!/bin/sh\nexec ${builtCommand().map(shellQuoted).join(' ')} "$@"\n`;
    writeFileSync(join(home, 'gantry'), script, { mode: 0o755 });
    writeFileSync(join(home, 'kubeconfig'), (await cluster.succeed('kubeconfig')).stdout);
    const env = {
      HOME: home,
      KUBECONFIG: join(home, 'kubeconfig'),
      PATH: home + delimiter + process.env['PATH'],
    };
    return execa({ env, extendEnv: false, reject: false, all: true, stdin: 'ignore', timeout: 120_000 });
  }

  type Account = Awaited<ReturnType<typeof account>>;

  /** Starts `gantry login`, and submits the provider's form. Returns the command and the last page. */
  async function submitLogin(run: Account, user: string, password = `${user}-password`) {
    const login = run`gantry login`;
    const address = await new Promise<string>((resolve, reject) => {
      login.stderr.on('data', (text) => /https:\S+\?\S+/.exec(String(text))?.forEach(resolve));
      login.then(({ all }) => reject(new Error(all)));
    });
    const page = await logInAs(user, { address, ca: provider.ca, password });
    return { login, page };
  }

  async function loggedIn(name: string, user: string): Promise<Account> {
    const run = await account(name);
    const { login } = await submitLogin(run, user);
    expect((await login).all).toContain('Logged in.');
    return run;
  }

  const identity = async (run: Account): Promise<unknown> =>
    JSON.parse((await run`kubectl auth whoami -o json`).stdout).status.userInfo;

  beforeAll(async () => {
    const redirectUrl = `http://127.0.0.1:${(await freePorts(1))[0]}/callback`;
    provider = await startLdapProvider({ clientId: 'gantry', redirectUrl });
    await cluster.up('--nodes', '0');
    const issuer = {
      issuer: { url: provider.url, audiences: ['gantry'], certificateAuthority: provider.ca },
      claimMappings: { username: { claim: 'email', prefix: '' }, groups: { claim: 'groups', prefix: '' } },
      login: { redirectUrl, scopes: ['email', 'groups', 'offline_access'] },
    };
    const config = {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AuthenticationConfiguration',
      jwt: [issuer],
    };
    writeFileSync(join(cluster.directory, 'pki/authentication.yaml'), JSON.stringify(config));
    await cluster.kubectl('create', 'namespace', 'team-a');
    await cluster.kubectl(
      ...'create rolebinding team-a --clusterrole=edit --group=team-a -n team-a'.split(' '),
    );
    await eventuallyPasses(async () =>
      expect((await cluster.kubectl('get', '--raw', '/login-providers')).stdout).toContain(provider.url),
    );
  });
  afterAll(async () => {
    await provider?.stop();
    await cluster.remove();
  });

  let developer: Account;

  it("a member of an LDAP group gets the group's role, with gantry and kubectl", async () => {
    developer = await loggedIn('developer', 'developer');
    expect(await identity(developer)).toMatchObject({
      username: 'developer@example.com',
      groups: expect.arrayContaining(['team-a', 'staff']),
    });
    expect((await developer`kubectl create configmap notes -n team-a`).all).toBe('configmap/notes created');
    expect((await developer`gantry get configmap notes -n team-a -o name`).all).toBe('configmap/notes');
    expect((await developer`kubectl get configmaps -n default`).all).toContain('Forbidden');
  });

  it('a wrong password gives no access', async () => {
    const run = await account('mistyped');
    const { login, page } = await submitLogin(run, 'developer', 'wrong');
    // The portal's message 5 is "Wrong credentials".
    expect(page).toContain('trmsg="5"');
    login.kill('SIGINT');
    expect((await login).exitCode).not.toBe(0);
    expect((await run`gantry get configmaps -n team-a`).all).toContain('gantry login');
  });

  it('a user outside the group logs in, but has no rights', async () => {
    const visitor = await loggedIn('visitor', 'visitor');
    expect(await identity(visitor)).toMatchObject({ groups: ['staff', 'system:authenticated'] });
    for (const command of ['kubectl', 'gantry'])
      expect(await visitor`${command} get configmaps -n team-a`).toMatchObject({
        exitCode: 1,
        stderr: expect.stringContaining('"visitor@example.com" cannot list'),
      });
  });

  it('a user who is removed from a group loses it when the token is refreshed', async () => {
    await provider.removeMember('staff', 'developer');
    await eventuallyPasses(async () =>
      expect(await identity(developer)).toMatchObject({ groups: ['team-a', 'system:authenticated'] }),
    );
  });
});
