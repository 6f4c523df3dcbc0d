/** Tests the registry client's authentication, redirects and TLS. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Credential } from '../../../../api/registry/credentials.ts';
import { sha256 } from '../../../../api/registry/digests.ts';
import { RegistryClient } from '../../../../api/registry/registry-client.ts';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../../api/server/access/pki.ts';
import { Connections } from '../../../../nodeagent/images/registry/connections.ts';
import { endpointsOf, registriesOf } from '../../../../nodeagent/images/registry/registries.ts';
import { listening } from '../../../kit/listening.ts';

const { signal } = new AbortController();
const base64 = (login: string): string => Buffer.from(login).toString('base64');

/** Fetches a manifest from the registry at `host`, with `file` as the node's registries file. */
async function manifestFrom(
  host: string,
  {
    file = {},
    login,
    reference = '1',
  }: { file?: object; login?: Omit<Credential, 'scope'>; reference?: string } = {},
): Promise<string> {
  const registries = registriesOf(file);
  const endpoint = endpointsOf(registries, { registry: host, repository: 'team/app' })[0]!;
  const from = { endpoint, ...(login ? { login: { scope: host, ...login } } : {}) };
  return String(
    (await new RegistryClient(new Connections(registries)).manifest(from, reference, signal)).bytes,
  );
}

const refuse = (response: ServerResponse, challenge: string | string[]): void =>
  void response.writeHead(401, { 'www-authenticate': challenge }).end();

describe('a token', () => {
  it('may come over plain HTTP only for a registry that is configured to use plain HTTP', () => {
    const tokens = new URL('http://auth.example.com/token');
    const configs = { 'secure.example.com': { tls: { ca_file: '/ca.crt' } } };
    const connections = new Connections(registriesOf({ configs }));
    const registries = [
      'http://mirror.example.com/v2',
      'https://mirror.example.com/v2',
      'http://secure.example.com/v2',
    ];
    expect(registries.map((registry) => connections.isStrict(tokens, registry))).toEqual([false, true, true]);
  });

  it('is obtained from a plain-HTTP mirror whose host would otherwise be verified', async () => {
    const host = await listening(({ url, headers }, response) => {
      if (url?.startsWith('/token')) return response.end(JSON.stringify({ token: 'for-all' }));
      if (headers.authorization === 'Bearer for-all') return response.end('{}');
      return refuse(response, `Bearer realm="http://${headers.host}/token"`);
    });
    const file = {
      mirrors: { [host]: { endpoint: [`http://${host}`] } },
      configs: { [host]: { tls: { insecure_skip_verify: false } } },
    };
    expect(await manifestFrom(host, { file })).toBe('{}');
  });

  it.each([
    ['tokens alone', ['Bearer']],
    ['tokens or passwords, as Gitea does', ['Bearer', 'Basic']],
    ['passwords or tokens', ['Basic', 'Bearer']],
  ])('is obtained anonymously from a registry that accepts %s', async (_case, schemes) => {
    const host = await listening(({ url, headers }, response) => {
      if (url?.startsWith('/token')) return response.end(JSON.stringify({ token: 'for-all' }));
      if (headers.authorization === 'Bearer for-all') return response.end('{}');
      const fields = {
        Bearer: `realm="http://${headers.host}/token",service="registry",scope="*"`,
        Basic: 'realm="Registry"',
      };
      refuse(
        response,
        schemes.map((scheme) => `${scheme} ${fields[scheme as 'Basic']}`),
      );
    });
    expect(await manifestFrom(host)).toBe('{}');
  });

  /**
   * Starts a registry that accepts only the bearer token "good". Its token service responds with the result
   * of `give`.
   */
  const asking = (
    challenge: string,
    give: (request: IncomingMessage, url: URL) => Promise<object> | object,
  ) =>
    listening((async (request, response) => {
      const url = new URL(request.url ?? '', `http://${request.headers.host}`);
      if (url.pathname === '/token') return response.end(JSON.stringify(await give(request, url)));
      if (request.headers.authorization === 'Bearer good') return response.end('{}');
      refuse(response, `Bearer realm="${url.origin}/token",${challenge}`);
    }) satisfies RequestListener);

  it.each([
    [
      'the scope that the registry asks for',
      'service=r,scope="repository:mapped/app:pull"',
      'repository:mapped/app:pull',
    ],
    ['the repository, when none is asked for', 'service="r"', 'repository:team/app:pull'],
  ])('is requested for %s', async (_case, challenge, scope) => {
    const host = await asking(challenge, (_request, { searchParams }) => ({
      token: searchParams.get('scope') === scope && searchParams.get('service') === 'r' ? 'good' : 'bad',
    }));
    expect(await manifestFrom(host)).toBe('{}');
  });

  it('is obtained for an identity token with an OAuth refresh grant', async () => {
    const host = await asking('service="r"', async (request) => {
      const form = new URLSearchParams(await text(request));
      const isRight = form.get('grant_type') === 'refresh_token' && form.get('refresh_token') === 'id';
      return { access_token: isRight && request.method === 'POST' ? 'good' : 'bad' };
    });
    expect(await manifestFrom(host, { login: { identityToken: 'id' } })).toBe('{}');
  });

  it('that is part of the login is sent unchanged', async () => {
    const host = await asking('service="r"', () => ({}));
    expect(await manifestFrom(host, { login: { registryToken: 'good' } })).toBe('{}');
  });
});

it('concurrent requests that get a 401 are each retried with credentials', async () => {
  const waiting: ServerResponse[] = [];
  const host = await listening(({ headers }, response) => {
    if (headers.authorization) return response.end('{}');
    waiting.push(response);
    if (waiting.length === 2) for (const each of waiting) refuse(each, 'Basic realm="r"');
  });
  const registries = registriesOf({});
  const endpoint = endpointsOf(registries, { registry: host, repository: 'team/app' })[0]!;
  const from = { endpoint, login: { scope: host, auth: base64('u:p') } };
  const client = new RegistryClient(new Connections(registries));
  const found = await Promise.all(['1', '2'].map((tag) => client.manifest(from, tag, signal)));
  expect(found.map(({ bytes }) => String(bytes))).toEqual(['{}', '{}']);
});

describe('a redirect', () => {
  /** Follows a redirect and returns the request headers that its target received. */
  const follow = async (reference: string, login: Omit<Credential, 'scope'>) => {
    const seen: IncomingMessage['headers'][] = [];
    const elsewhere = await listening(({ headers }, response) => {
      seen.push(headers);
      response.end('{}');
    });
    const host = await listening(({ url, headers }, response) => {
      if (login.auth && headers.authorization === undefined) return refuse(response, 'Basic realm="r"');
      response.writeHead(307, { location: `http://${elsewhere}${url}` }).end();
    });
    expect(await manifestFrom(host, { login, reference })).toBe('{}');
    return seen[0]!;
  };

  it('keeps the Accept header, which registry.k8s.io needs, and drops the credentials', async () => {
    const headers = await follow('1', { auth: base64('u:p') });
    expect(headers.accept).toContain('application/vnd.oci.image.index.v1+json');
    expect(headers.authorization).toBeUndefined();
  });

  it('to a host that requires a token gets a token from that host', async () => {
    const elsewhere = await listening(({ url, headers }, response) => {
      if (url === '/token?scope=s') return response.end('{"token": "there"}');
      if (headers.authorization === 'Bearer there') return response.end('{}');
      refuse(response, `Bearer realm="http://${headers.host}/token",scope="s"`);
    });
    const host = await listening(({ url }, response) => {
      response.writeHead(302, { location: `http://${elsewhere}${url}` }).end();
    });
    expect(await manifestFrom(host)).toBe('{}');
  });

  it('loop fails after 10 redirects', async () => {
    const host = await listening(({ url = '' }, response) =>
      response.writeHead(302, { location: url }).end(),
    );
    await expect(manifestFrom(host)).rejects.toThrow('redirected more than 10 times');
  });
});

describe('certificates', () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-authority-'));
  const file = (name: string, content: string): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  let authority: KeyPair;
  let pair: { cert: string; key: string };
  beforeAll(async () => {
    authority = await createCertificateAuthority();
    const server = { commonName: 'registry', hosts: ['127.0.0.1'], usage: 'both', days: 1 } as const;
    const { certPem: cert, keyPem: key } = await issueCertificate(authority, server);
    pair = { cert, key };
    return () => rmSync(directory, { recursive: true });
  });
  const open: RequestListener = (_request, response) => void response.end('{}');

  it("from a registry's custom CA are also trusted for its token service and storage", async () => {
    const storage = await listening(open, pair);
    const service = await listening((_request, response) => response.end('{"token": "t"}'), pair);
    const host = await listening(({ headers, url }, response) => {
      if (!headers.authorization) return refuse(response, `Bearer realm="https://${service}/",service="r"`);
      response.writeHead(307, { location: `https://${storage}${url}` }).end();
    }, pair);
    const tls = { ca_file: file('ca.crt', authority.certPem) };
    expect(await manifestFrom(host, { file: { configs: { [host]: { tls } } } })).toBe('{}');
    const strict = { configs: { '*': { tls: { insecure_skip_verify: false } } } };
    await expect(manifestFrom(host, { file: strict })).rejects.toThrow(/certificate/);
  });

  it('of the node are presented to a registry that requires a client certificate', async () => {
    const host = await listening(open, {
      ...pair,
      ca: authority.certPem,
      requestCert: true,
      rejectUnauthorized: true,
    } as never);
    const tls = {
      ca_file: file('ca.crt', authority.certPem),
      cert_file: file('node.crt', pair.cert),
      key_file: file('node.key', pair.key),
    };
    expect(await manifestFrom(host, { file: { configs: { [host]: { tls } } } })).toBe('{}');
    await expect(manifestFrom(host)).rejects.toThrow();
  });

  it('in the system trust store are trusted', async () => {
    const host = await listening(open, pair);
    const strict = { configs: { [host]: { tls: { insecure_skip_verify: false } } } };
    const before = process.env['SSL_CERT_FILE'];
    onTestFinished(() => {
      if (before === undefined) delete process.env['SSL_CERT_FILE'];
      else process.env['SSL_CERT_FILE'] = before;
    });
    process.env['SSL_CERT_FILE'] = file('machine.crt', authority.certPem);
    expect(await manifestFrom(host, { file: strict })).toBe('{}');
  });

  it('are not verified for a loopback registry, which may also use plain HTTP', async () => {
    expect(await manifestFrom(await listening(open, pair))).toBe('{}');
    expect(await manifestFrom(await listening(open))).toBe('{}');
  });

  it('are verified if the registries file requires it', async () => {
    const host = await listening(open);
    const file = { configs: { [host]: { tls: { insecure_skip_verify: false } } } };
    await expect(manifestFrom(host, { file })).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
  });
});

describe('a manifest', () => {
  it('requested by digest is rejected if the content does not match, for any algorithm', async () => {
    const host = await listening((_request, response) => response.end('{}'));
    expect(await manifestFrom(host, { reference: sha256(Buffer.from('{}')) })).toBe('{}');
    for (const reference of [sha256(Buffer.from('other')), `sha512:${'a'.repeat(128)}`])
      await expect(manifestFrom(host, { reference })).rejects.toThrow('corrupt');
  });

  it('is requested from a mirror with the upstream registry in the ns parameter', async () => {
    const asked: string[] = [];
    const host = await listening(({ url = '' }, response) => {
      asked.push(url);
      response.end('{}');
    });
    const mirrors = {
      'far.invalid': { endpoint: [`http://${host}/cache/v2`], rewrite: { '^team/(.*)': 'hub/$1' } },
    };
    const registries = registriesOf({ mirrors });
    const endpoint = endpointsOf(registries, { registry: 'far.invalid', repository: 'team/app' })[0]!;
    await new RegistryClient(new Connections(registries)).manifest({ endpoint }, '1', signal);
    expect(asked).toEqual(['/cache/v2/hub/app/manifests/1?ns=far.invalid']);
  });
});
