// @module-tag ci
/** Authentication with tokens from a real OpenID Connect provider. */
import type { ServerResponse } from 'node:http';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import {
  type IssuerConfig,
  issuerOfFlags,
  readIssuers,
} from '../../../../../api/server/access/issuers/issuer-config.ts';
import { TokenIssuers } from '../../../../../api/server/access/issuers/token-issuers.ts';
import { systemClock, VirtualClock } from '../../../../../lib/clock.ts';
import { silentLogger } from '../../../../../lib/logger.ts';
import { providerFetch } from '../../../../../lib/provider-fetch.ts';
import { patience } from '../../../../kit/eventually.ts';
import { clientId, startTokenProvider, type TokenProvider } from '../../../../kit/token-provider.ts';
import { startHookServer } from '../../admission/reviews/hook-server.ts';
import { TestServer } from '../../test-server.ts';

let provider: TokenProvider;
beforeAll(async () => {
  provider = await startTokenProvider();
});
afterAll(() => provider.stop());

const usual = { oidcUsernameClaim: 'sub', oidcSigningAlgs: 'RS256' };
const flags = () => ({ ...usual, oidcIssuerUrl: provider.url, oidcClientId: clientId });

const issuersOf = (...configs: (IssuerConfig | undefined)[]): TokenIssuers =>
  new TokenIssuers(
    configs.filter((config) => config !== undefined),
    { clock: systemClock, logger: silentLogger },
  );

const userOf = async (issuers: TokenIssuers, claims = {}) =>
  issuers.userOf(`Bearer ${await provider.token(claims)}`);

it('maps a token to a user, with the groups and prefixes that the flags specify', async () => {
  const named = issuersOf(issuerOfFlags(flags(), provider.ca));
  expect(await userOf(named)).toEqual({ name: `${provider.url}#anna`, groups: ['system:authenticated'] });
  const config = issuerOfFlags(
    { ...flags(), oidcUsernameClaim: 'email', oidcGroupsClaim: 'groups', oidcGroupsPrefix: 'sso:' },
    provider.ca,
  );
  const claims = { email: 'anna@example.com', groups: ['team-a', 'team-b'] };
  expect(await userOf(issuersOf(config), claims)).toEqual({
    name: 'anna@example.com',
    groups: ['sso:team-a', 'sso:team-b', 'system:authenticated'],
  });
  for (const value of [false, 'false'])
    await expect(userOf(issuersOf(config), { ...claims, email_verified: value })).rejects.toThrow(
      'the email address is not verified',
    );
});

it('accepts only tokens that have the required claims and a valid user name', async () => {
  const issuers = issuersOf(
    issuerOfFlags({ ...flags(), oidcUsernameClaim: 'name', oidcRequiredClaim: ['hd=a=b'] }, provider.ca),
  );
  expect(await userOf(issuers, { hd: 'a=b', name: 'Anna' })).toMatchObject({ name: `${provider.url}#Anna` });
  for (const hd of [undefined, 'a', ['a=b']])
    await expect(userOf(issuers, { hd, name: 'Anna' })).rejects.toThrow('the claim hd must be "a=b"');
  for (const name of [undefined, '', 7, ['Anna'], 'An\nna'])
    await expect(userOf(issuers, { hd: 'a=b', name })).rejects.toThrow(
      'username claim is missing or invalid',
    );
});

it('never maps a token to a system user or group', async () => {
  const config = issuerOfFlags(
    { ...flags(), oidcUsernamePrefix: '-', oidcGroupsClaim: 'groups' },
    provider.ca,
  );
  const issuers = issuersOf(config);
  expect(await userOf(issuers, { groups: ['system:masters', 'a'] })).toMatchObject({
    groups: ['a', 'system:authenticated'],
  });
  await expect(userOf(issuers, { sub: 'system:gantry-controllers' })).rejects.toMatchObject({
    reason: 'Unauthorized',
  });
});

it('rejects tokens that have expired, have another audience or have a bad signature', async () => {
  const issuers = issuersOf(issuerOfFlags(flags(), provider.ca));
  const token = await provider.token();
  const [head, body, signature = ''] = token.split('.');
  const forged = `${head}.${body}.${signature.split('').reverse().join('')}`;
  await expect(issuers.userOf(`Bearer ${forged}`)).rejects.toMatchObject({ message: 'Unauthorized' });
  const other = issuersOf(issuerOfFlags({ ...flags(), oidcClientId: 'another' }, provider.ca));
  await expect(other.userOf(`Bearer ${token}`)).rejects.toThrow(/rejected: unexpected "aud"/);
  const late = { ...systemClock, now: () => Date.now() + 3_600_000 };
  const later = new TokenIssuers([issuerOfFlags(flags(), provider.ca)!], {
    clock: Object.assign(Object.create(systemClock), late),
    logger: silentLogger,
  });
  await expect(later.userOf(`Bearer ${token}`)).rejects.toThrow('it has expired');
  expect(issuers.userOf('Bearer abc')).toBeUndefined();
  expect(issuers.userOf(undefined)).toBeUndefined();
});

it('reads an AuthenticationConfiguration, rules and expressions included', async () => {
  const file = `
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
  - issuer:
      url: ${provider.url}
      audiences: [${clientId}]
      certificateAuthority: ${JSON.stringify(provider.ca)}
    claimValidationRules:
      - expression: 'claims.hd == "example.com"'
        message: only people of example.com
    claimMappings:
      username: {expression: 'claims.sub + "@" + claims.hd'}
      groups: {expression: 'claims.roles.split(",")'}
      extra: [{key: example.com/team, valueExpression: claims.team}]
    userValidationRules:
      - expression: "!user.username.startsWith('root')"
        message: root is nobody
`;
  const issuers = issuersOf(...(await readIssuers(file, 'authentication.yaml')));
  const claims = { hd: 'example.com', roles: 'dev,ops', team: 'blue' };
  expect(await userOf(issuers, claims)).toEqual({
    name: 'anna@example.com',
    groups: ['dev', 'ops', 'system:authenticated'],
    extra: { 'example.com/team': ['blue'] },
  });
  await expect(userOf(issuers, { ...claims, hd: 'b' })).rejects.toThrow('only people of example.com');
  await expect(userOf(issuers, { ...claims, sub: 'root' })).rejects.toThrow('root is nobody');
  await expect(userOf(issuers, { ...claims, hd: undefined })).rejects.toThrow('only people of example.com: ');
});

it('reports the invalid fields of a configuration', async () => {
  const read = (...jwt: object[]) =>
    readIssuers(
      JSON.stringify({
        apiVersion: 'apiserver.config.k8s.io/v1',
        kind: 'AuthenticationConfiguration',
        jwt,
      }),
      'a.yaml',
    );
  const issuer = { url: 'https://a', audiences: ['b'] };
  await expect(read({ issuer, claimMapings: {} })).rejects.toThrow(/a\.yaml: jwt\[0\]\.claimMapings/);
  await expect(read({ issuer, claimMappings: { username: { claim: 'sub' } } })).rejects.toThrow(
    'jwt[0].claimMappings.username.prefix: is required when claim is set',
  );
  await expect(
    read({ issuer: { ...issuer, url: 'http://a' }, claimMappings: { username: { expression: 'claims.a' } } }),
  ).rejects.toThrow('jwt[0].issuer.url: must be an https URL');
  const valid = { issuer, claimMappings: { username: { expression: 'claims.a' } } };
  for (const source of [{}, { claim: 'a', expression: 'claims.a' }])
    for (const fields of [{ claimMappings: { username: source } }, { claimValidationRules: [source] }])
      await expect(read({ ...valid, ...fields })).rejects.toThrow(
        'must have either a claim or an expression',
      );
  await expect(read(valid, valid)).rejects.toThrow('jwt[1].issuer.url: duplicates');
  const [config] = await read({ issuer, claimMappings: { username: { expression: 'claims.' } } });
  expect(() => issuersOf(config)).toThrow(/jwt\[0\]\.claimMappings\.username\.expression/);
  const issuers = issuersOf(issuerOfFlags(flags(), provider.ca));
  expect(() => issuers.replace([config!])).toThrow(/does not|expected|unexpected/i);
  expect(await userOf(issuers)).toBeDefined();
  issuers.replace([]);
  expect(await userOf(issuers)).toBeUndefined();
  expect(() => issuerOfFlags({ ...usual, oidcIssuerUrl: 'https://a' })).toThrow('must be specified together');
  expect(() => issuerOfFlags({ ...flags(), oidcIssuerUrl: 'http://a' })).toThrow('must be an https URL');
  expect(() => issuerOfFlags({ ...flags(), oidcRequiredClaim: ['hd'] })).toThrow('must be CLAIM=VALUE');
  expect(issuerOfFlags(usual)).toBeUndefined();
});

/** Trusts the provider through a second server, whose documents the test can change. Unset ones get a 404. */
async function withOwnDiscovery() {
  const documents: Record<string, object | undefined> = {};
  const serve = (name: string) => (_body: unknown, response: ServerResponse) =>
    void response.writeHead(documents[name] ? 200 : 404).end(JSON.stringify(documents[name]));
  const { url, caBundle, close } = await startHookServer({
    discovery: serve('discovery'),
    keys: serve('keys'),
  });
  onTestFinished(close);
  documents['discovery'] = { issuer: provider.url, jwks_uri: `${url}/keys` };
  documents['keys'] = (await (
    await providerFetch({ ca: provider.ca })(`${provider.url}/jwks`)
  ).json()) as object;
  const config = issuerOfFlags(flags(), atob(caBundle))!;
  config.issuer.discoveryURL = `${url}/discovery`;
  // The clock starts in the past, so that tokens do not expire when it advances.
  const clock = new VirtualClock(Date.now() - 86_400_000);
  const warn = vi.fn();
  const logger = Object.assign(Object.create(silentLogger), { warn });
  return { documents, url, clock, warn, issuers: new TokenIssuers([config], { clock, logger }) };
}

it('takes keys only from a discovery document that names the issuer and an https URL', async () => {
  const { documents, url, clock, issuers } = await withOwnDiscovery();
  const valid = documents['discovery'];
  for (const [document, problem] of [
    [undefined, 'HTTP status 404'],
    [{ ...valid, issuer: url }, 'is for a different issuer'],
    [{ ...valid, jwks_uri: `${url.replace('https', 'http')}/keys` }, 'has no https URL'],
  ] as const) {
    documents['discovery'] = document;
    await expect(userOf(issuers)).rejects.toThrow(problem);
    await clock.advance(10_000);
  }
  documents['discovery'] = valid;
  expect(await userOf(issuers)).toBeDefined();
});

it('keeps its keys if the hourly refresh fails, and drops a key that the issuer has withdrawn', async () => {
  const { documents, clock, warn, issuers } = await withOwnDiscovery();
  await userOf(issuers);
  documents['keys'] = undefined;
  await clock.advance(3_600_000);
  await userOf(issuers);
  await vi.waitFor(() => expect(warn).toHaveBeenCalled(), patience);
  expect(await userOf(issuers)).toBeDefined();
  documents['keys'] = { keys: [] };
  await clock.advance(3_600_000);
  await vi.waitFor(() => expect(userOf(issuers)).rejects.toMatchObject({ reason: 'Unauthorized' }), patience);
});

it("does not end a watch that has a provider's token when it looks for revoked tokens", async () => {
  const clock = new VirtualClock();
  const server = await TestServer.start({ clock, issuers: issuersOf(issuerOfFlags(flags(), provider.ca)) });
  const abort = new AbortController();
  onTestFinished(() => {
    abort.abort();
    return server.close();
  });
  await server.post('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'anna' },
    subjects: [{ kind: 'User', name: `${provider.url}#anna` }],
    roleRef: { kind: 'ClusterRole', name: 'view' },
  });
  const disconnect = vi.fn();
  const { status } = await server.server.handle({
    method: 'GET',
    url: '/api/v1/configmaps?watch=true',
    headers: { authorization: `Bearer ${await provider.token()}` },
    body: Buffer.alloc(0),
    signal: abort.signal,
    disconnect,
  });
  await clock.advance(10_000);
  expect(status).toBe(200);
  expect(disconnect).not.toHaveBeenCalled();
});

it('serves other requests and uses cached keys while the provider hangs', async () => {
  const known = issuersOf(issuerOfFlags(flags(), provider.ca));
  await userOf(known);
  const server = await TestServer.start({ issuers: issuersOf(issuerOfFlags(flags(), provider.ca)) });
  provider.hang(true);
  const authorization = `Bearer ${await provider.token()}`;
  const request = {
    method: 'GET',
    url: '/apis',
    body: Buffer.alloc(0),
    signal: new AbortController().signal,
  };
  const waiting = server.server.handle({ ...request, headers: { authorization } });
  expect((await server.get('/api/v1/namespaces')).status).toBe(200);
  expect(await userOf(known)).toBeDefined();
  expect((await waiting).status).toBe(503);
  // The last attempt to fetch the keys has just failed, so this request fails without another one.
  const unanswered = provider.unanswered();
  expect((await server.server.handle({ ...request, headers: { authorization } })).status).toBe(503);
  expect(provider.unanswered()).toBe(unanswered);
  provider.hang(false);
  await server.close();
});

it('accepts provider tokens and lists the login providers', async () => {
  const issuers = issuersOf(issuerOfFlags(flags(), provider.ca));
  const server = await TestServer.start({ issuers });
  const ask = async (url: string, headers = {}) => {
    const signal = new AbortController().signal;
    const { status, body } = await server.server.handle({
      method: 'GET',
      url,
      headers,
      body: Buffer.alloc(0),
      signal,
    });
    return { status, body: JSON.parse(String(body)) };
  };
  const token = await provider.token();
  expect((await ask('/apis', { authorization: `Bearer ${token}` })).status).toBe(200);
  expect(await ask('/login-providers')).toEqual({
    status: 200,
    body: { providers: [{ url: provider.url, clientId, certificateAuthority: provider.ca }] },
  });
  const review = { spec: { token } };
  const { body } = await server.post('/apis/authentication.k8s.io/v1/tokenreviews', review);
  expect(body.status).toMatchObject({ authenticated: true, user: { username: `${provider.url}#anna` } });
  const reviewFor = async (...audiences: string[]) =>
    (await server.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token, audiences } })).body
      .status;
  expect(await reviewFor('vault', 'gantry')).toMatchObject({ authenticated: true, audiences: ['gantry'] });
  expect(await reviewFor('vault')).not.toHaveProperty('authenticated');
  await server.close();
});
