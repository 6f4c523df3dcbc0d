/** Tests the choice between a direct connection and a proxy. No test here opens a connection. */
import { expect, it } from 'vitest';
import { AddressGuard, addressRanges } from '../../../lib/address-guard.ts';
import { inBothCases, outboundVariables } from '../../../lib/outbound/environment.ts';
import { type Guard, listsHost, parseProxy, proxyRoute } from '../../../lib/outbound/route.ts';

const HTTPS_PROXY = 'http://proxy.test:3128';

it.each([
  ['example.test', 'example.test', true],
  ['example.test', 'a.example.test', true],
  ['example.test', 'badexample.test', false],
  ['.example.test', 'example.test', false],
  ['.example.test', 'a.example.test', true],
  ['*.example.test', 'a.example.test.', true],
  ['other.test, EXAMPLE.test', 'example.test', true],
  ['example.test:443', 'example.test', true],
  ['example.test:5000', 'example.test', false],
  ['10.0.0.0/8', '10.2.3.4', true],
  ['10.0.0.0/8', '11.2.3.4', false],
  ['10.0.0.0/8', 'example.test', false],
  ['3.4', '10.2.3.4', false],
  ['10.2.3.4:443', '10.2.3.4', true],
  ['fd00::/8', 'fd12::1', true],
  ['[fd12::1]:443', 'fd12::1', true],
  ['fd12:0::1', 'fd12::1', true],
  ['*', 'example.test', true],
  [',,', 'example.test', false],
])('NO_PROXY=%s includes %s: %s', (list, host, isListed) => {
  expect(listsHost(list, { host, port: 443 })).toBe(isListed);
});

it('reads both cases of a variable, and prefers uppercase', () => {
  const env = { HTTPS_PROXY: 'a', https_proxy: 'b', http_proxy: 'c', NO_PROXY: '', PATH: '/bin' };
  expect(outboundVariables(env)).toEqual({ HTTPS_PROXY: 'a', HTTP_PROXY: 'c', NO_PROXY: '' });
  expect(inBothCases({ HTTP_PROXY: 'c' })).toEqual({ HTTP_PROXY: 'c', http_proxy: 'c' });
});

it('uses the variable of the scheme, and never for loopback', async () => {
  const proxyOf = async (url: string) => (await proxyRoute(new URL(url), { HTTPS_PROXY }))?.proxy.host;
  expect(await proxyOf('https://example.test')).toBe('proxy.test:3128');
  for (const url of ['http://example.test', 'https://localhost:5000', 'https://127.0.0.2', 'https://[::1]'])
    expect(await proxyOf(url)).toBeUndefined();
});

it('refuses an invalid proxy URL without showing its password', () => {
  expect(parseProxy('HTTPS_PROXY', 'proxy.test:3128').href).toBe('http://proxy.test:3128/');
  for (const value of ['socks5://a:hunter2@proxy.test', 'http://a:12/hunter2@proxy.test', 'http://a:hunter2'])
    expect(() => parseProxy('HTTPS_PROXY', value)).toThrow(/^HTTPS_PROXY must be(?!.*hunter2)/);
});

function guardResolvingTo(addresses: string[], allowed?: string): Guard {
  const lookup = async (host: string) => {
    if (addresses.length === 0) throw Object.assign(new Error(`ENOTFOUND ${host}`), { code: 'ENOTFOUND' });
    return addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }));
  };
  const guard = new AddressGuard({ lookup, allowed: allowed ? addressRanges(allowed) : undefined });
  return { lookup: guard.lookup, isInCluster: (address) => address === '10.64.0.9' };
}

const hook = new URL('https://hook.test');

it("a proxy gets the checked address of a tenant's URL, not its name", async () => {
  const guard = guardResolvingTo(['127.0.0.1', '2001:db8::1', '192.0.2.7']);
  expect(await proxyRoute(hook, { HTTPS_PROXY }, guard)).toMatchObject({ address: '192.0.2.7' });
  await expect(proxyRoute(hook, { HTTPS_PROXY }, guardResolvingTo(['127.0.0.1']))).rejects.toThrow(
    'destination not allowed',
  );
});

it("a tenant's URL is reached directly if its address is in the cluster, in NO_PROXY or on loopback", async () => {
  const variables = { HTTPS_PROXY, NO_PROXY: '192.0.2.0/24' };
  for (const address of ['10.64.0.9', '192.0.2.7', '127.0.0.1'])
    expect(await proxyRoute(hook, variables, guardResolvingTo([address], '127.0.0.1'))).toBeUndefined();
});

it("a proxy resolves a tenant's host name only if the operator trusts the name", async () => {
  const guard = guardResolvingTo([]);
  await expect(proxyRoute(hook, { HTTPS_PROXY }, guard)).rejects.toThrow('GANTRY_PROXY_TRUSTED_HOSTS');
  const trusting = { HTTPS_PROXY, GANTRY_PROXY_TRUSTED_HOSTS: 'hook.test' };
  expect(await proxyRoute(hook, trusting, guard)).toEqual({ proxy: new URL(HTTPS_PROXY) });
});
