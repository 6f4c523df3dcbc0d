// @module-tag ci
/**
 * Tests user authentication: `gantry login` against a real OIDC provider, and `gantry kubeconfig` for a team
 * member.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { issuerOfFlags, readIssuers } from '../../api/server/access/issuers/issuer-config.ts';
import { TokenIssuers } from '../../api/server/access/issuers/token-issuers.ts';
import { commandTable } from '../../cli/command-table.ts';
import { openSession } from '../../cli/context.ts';
import { runProgram } from '../../cli/program.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadConfigFile } from '../../client/access/kubeconfig.ts';
import { mergeContext } from '../../client/access/kubeconfig-file.ts';
import { connect } from '../../client/http-client.ts';
import { withClientSecrets } from '../../dashboard/server/client-secrets.ts';
import { systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { processTerminal } from '../../lib/terminal/terminal.ts';
import { TestServer } from '../api/server/test-server.ts';
import { ControlPlane } from '../controllers/control-plane.ts';
import { freePorts } from '../kit/free-port.ts';
import { testAuthority } from '../kit/test-authority.ts';
import {
  clientId,
  logInAs,
  startTokenProvider,
  strictClient,
  type TokenProvider,
} from '../kit/token-provider.ts';

let directory: string;
let file: string;
let strictRedirect: string;
let clockAheadMs = 0;
let provider: TokenProvider;
let server: TestServer;
let plane: ControlPlane;
let cluster: { server: string; ca: string; namespace: string };

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-login-'));
  file = join(directory, 'config');
  strictRedirect = `http://localhost:${(await freePorts(1))[0]}/back`;
  const [started, { authority, serving, admin }] = await Promise.all([
    startTokenProvider({ strictRedirect }),
    testAuthority(),
  ]);
  provider = started;
  const config = issuerOfFlags(
    {
      oidcIssuerUrl: provider.url,
      oidcClientId: clientId,
      oidcSigningAlgs: 'RS256',
      oidcUsernameClaim: 'sub',
      oidcUsernamePrefix: '-',
      oidcGroupsClaim: 'groups',
    },
    provider.ca,
  );
  const issuers = new TokenIssuers([config!], { clock: systemClock, logger: silentLogger });
  server = await TestServer.start({ issuers });
  const { port } = await server.server.listen({
    addresses: ['127.0.0.1'],
    port: 0,
    tls: { cert: serving.certPem, key: serving.keyPem, clientCa: authority.certPem },
  });
  cluster = { server: `https://127.0.0.1:${port}`, ca: authority.certPem, namespace: 'default' };
  await mergeContext(file, 'office', cluster);
  const administrator = { clientCertificate: admin.certPem, clientKey: admin.keyPem };
  await mergeContext(join(directory, 'admin'), 'office', { ...cluster, ...administrator });
  const [certificate, key] = [join(directory, 'ca.crt'), join(directory, 'ca.key')];
  await Promise.all([writeFile(certificate, authority.certPem), writeFile(key, authority.keyPem)]);
  plane = ControlPlane.around(server);
  plane.startControllers(undefined, {
    signing: { certificate, key, mostSeconds: 86_400 },
    isChosen: (name) => name === 'certificate-signer',
  });
});
afterAll(async () => {
  await plane.stopControllers();
  await Promise.all([server.close(), provider.stop()]);
  await rm(directory, { recursive: true });
});

/** Runs the CLI. `follow` acts as the user, and receives each login URL that the CLI prints. */
async function gantry(words: string[], follow?: (address: string, text: string) => void, kubeconfig = file) {
  const ran = { code: -1, out: '', err: '' };
  ran.code = await runProgram(commandTable, ['--kubeconfig', kubeconfig, ...words], {
    io: {
      isTerminal: false,
      colours: false,
      out: (text) => void (ran.out += text),
      err: (text) => {
        ran.err += text;
        const address = /https:\S+/.exec(text)?.[0];
        if (address) follow?.(address, text);
      },
    },
    clock: Object.assign(Object.create(systemClock), { now: () => systemClock.now() + clockAheadMs }),
    env: { GANTRY_HOME: directory },
    signal: new AbortController().signal,
    stdin: async () => Buffer.alloc(0),
    terminal: processTerminal(process),
    setExitTimeout: () => {},
    connect: openSession,
  });
  return ran;
}

async function authenticatedUser(identity: Partial<ClusterConfig>): Promise<unknown> {
  const client = connect({ ...cluster, ...identity });
  const path = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  const review = (await client.raw(path, { method: 'POST', body: {} })) as {
    status: { userInfo: unknown };
  };
  client.close();
  return review.status.userInfo;
}

const tokenOf = (out: string): string => (JSON.parse(out) as { status: { token: string } }).status.token;

it('login works through a browser, and credential gives clients the cached token', async () => {
  const ran = await gantry(['login'], (address) => void logInAs('anna', { address, ca: provider.ca }));
  expect(ran).toMatchObject({ code: 0 });
  const { login } = await loadConfigFile(file);
  const words = login?.args.slice(login.args.indexOf('credential')) ?? [];
  const first = await gantry([...words]);
  expect(first.code).toBe(0);
  expect(await authenticatedUser({ token: tokenOf(first.out) })).toEqual({
    username: 'anna',
    groups: ['team-a', 'system:authenticated'],
  });
  expect((await gantry([...words])).out).toBe(first.out);
  expect(await readFile(file, 'utf8')).not.toContain(tokenOf(first.out));
});

it('login --device uses the device code flow', async () => {
  const ran = await gantry(['login', '--device'], (address, text) => {
    const [, code = ''] = /code (\S+)/.exec(text) ?? [];
    void logInAs('ben', { address, code, ca: provider.ca });
  });
  expect(ran.code).toBe(0);
});

it("login --device accepts Google's verification_url, and its status 428 while the login is pending", async () => {
  provider.imitateGoogle(true);
  onTestFinished(() => provider.imitateGoogle(false));
  const ran = await gantry(['login', '--device'], (address, text) => {
    const [, code] = /code (\S+)/.exec(text) ?? [];
    if (code)
      void provider.nextPendingAnswer().then(() => logInAs('ben', { address, code, ca: provider.ca }));
  });
  expect(ran).toMatchObject({ code: 0 });
});

it('login and refresh work with a client secret, a fixed redirect URL and chosen scopes', async () => {
  const own = join(directory, 'strict');
  await mergeContext(own, 'office', cluster);
  const asked: URLSearchParams[] = [];
  const logIn = (...flags: string[]) =>
    gantry(
      ['login', '--client-id', strictClient.clientId, '--redirect-url', strictRedirect, ...flags],
      (address, text) => {
        if (text.startsWith('error')) return;
        asked.push(new URL(address).searchParams);
        void logInAs('anna', { address, ca: provider.ca });
      },
      own,
    );
  expect((await logIn()).err).toContain("choose the scopes with 'gantry login --scopes'");
  expect((await logIn('--scopes', 'email')).err).toContain('check the client secret');
  expect(await logIn('--scopes', 'email', '--client-secret', strictClient.clientSecret)).toMatchObject({
    code: 0,
  });
  // The secret is saved for later logins.
  expect(await logIn('--scopes', 'email', '--auth-parameters', 'prompt=consent')).toMatchObject({ code: 0 });
  expect(asked.map((query) => query.get('prompt'))).toEqual([null, null, null, 'consent']);
  expect(await readFile(own, 'utf8')).not.toContain(strictClient.clientSecret);
  const { args = [] } = (await loadConfigFile(own)).login ?? {};
  clockAheadMs = 24 * 3_600_000;
  onTestFinished(() => {
    clockAheadMs = 0;
  });
  for (const _refresh of [1, 2])
    expect(await gantry(args.slice(args.indexOf('credential')), undefined, own)).toMatchObject({
      code: 0,
      err: '',
    });
});

it('login refuses a redirect URL that is not on loopback, and parameters that it sets itself', async () => {
  expect((await gantry(['login', '--redirect-url', 'http://shop.test/'])).err).toContain(
    '--redirect-url: must be',
  );
  expect((await gantry(['login', '--auth-parameters', 'state=1'])).err).toContain('cannot set state');
});

it("an issuer's login settings are public, except for the secret, which the dashboard reads from the file", async () => {
  const configuration = (login: object) =>
    JSON.stringify({
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AuthenticationConfiguration',
      jwt: [
        {
          issuer: {
            url: provider.url,
            audiences: [strictClient.clientId],
            certificateAuthority: provider.ca,
          },
          claimMappings: { username: { claim: 'sub', prefix: '' } },
          login,
        },
      ],
    });
  await expect(readIssuers(configuration({ scopes: ['a b'] }), 'f')).rejects.toThrow('jwt[0].login.scopes');
  const text = configuration({ clientSecret: strictClient.clientSecret, scopes: ['email'] });
  const { providers } = new TokenIssuers(await readIssuers(text, 'f'), {
    clock: systemClock,
    logger: silentLogger,
  });
  expect(providers).toEqual([
    {
      url: provider.url,
      clientId: strictClient.clientId,
      certificateAuthority: provider.ca,
      scopes: ['email'],
    },
  ]);
  const path = join(directory, 'authentication.yaml');
  expect(await withClientSecrets([...providers], path)).toEqual(providers);
  await writeFile(path, text);
  expect(await withClientSecrets([...providers], path)).toEqual([{ ...providers[0], ...strictClient }]);
  await writeFile(path, `${text}: [`);
  await expect(withClientSecrets([...providers], path)).rejects.toThrow(/^the dashboard cannot read[ a-z]+$/);
});

it('credential tells a user who is not logged in to run gantry login', async () => {
  const ran = await gantry(['credential', '--issuer-url', provider.url, '--client-id', 'other']);
  expect(ran).toMatchObject({ code: 1, err: "error: the login has expired; run 'gantry login'\n" });
  expect((await gantry(['credential'])).err).toMatch('--issuer-url and --client-id are required');
});

it('kubeconfig without a user name contains no credentials', async () => {
  const { out } = await gantry(['kubeconfig'], undefined, join(directory, 'admin'));
  const open = join(directory, 'open');
  await writeFile(open, out);
  const { server, ca, clientKey } = await loadConfigFile(open);
  expect({ server, ca, clientKey }).toEqual({ server: cluster.server, ca: cluster.ca });
});

it('kubeconfig issues a certificate for a user in the given groups', async () => {
  const words = ['kubeconfig', 'carla@example.com', '--group', 'team-a', '--expires', '1h'];
  const made = await gantry(words, undefined, join(directory, 'admin'));
  expect(made).toMatchObject({ code: 0, err: '' });
  const own = join(directory, 'carla');
  await writeFile(own, made.out);
  expect(await authenticatedUser(await loadConfigFile(own))).toMatchObject({
    username: 'carla@example.com',
    groups: ['team-a', 'system:authenticated'],
  });
  expect((await loadConfigFile(own)).clientKey).toMatch(/^-----BEGIN RSA PRIVATE KEY-----/);
  const almighty = [...words.slice(0, 2), '--group', 'system:masters'];
  expect((await gantry(almighty, undefined, join(directory, 'admin'))).err).toMatch(/system:masters/);
  expect((await gantry(['kubeconfig', 'carla', '--expires', '1m'])).err).toMatch('--expires: must be 10m');
  // A user without permission to approve certificates cannot issue a kubeconfig.
  expect(await gantry(['kubeconfig', 'carla'], undefined, own)).toMatchObject({ code: 1 });
});
