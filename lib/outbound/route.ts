/**
 * Decides whether a request goes directly to its host or through a proxy. The variables HTTPS_PROXY,
 * HTTP_PROXY and NO_PROXY have the same syntax as in Go programs such as the kubelet.
 *
 * Invariants: an error message never contains a proxy's password, and a proxy resolves a tenant's host name
 * only if the operator has listed that name.
 */
import type { LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { promisify } from 'node:util';
import { addressRanges } from '../address-guard.ts';
import { messageOf } from '../errors.ts';
import { bareHost, isLoopback } from '../ip-address.ts';
import type { OutboundVariables } from './environment.ts';

export interface Endpoint {
  /** A host name or an IP address, without brackets. */
  host: string;
  port: number;
}

export interface ProxyRoute {
  proxy: URL;
  /** The IP address that the proxy must connect to. If unset, the proxy resolves the host name. */
  address?: string;
}

/** Restricts the destination of a request that is made on behalf of a tenant. */
export interface Guard {
  /** Resolves a name to its allowed addresses, and fails if it has none. */
  lookup: LookupFunction;
  /** Returns whether an address belongs to a node or a task, and so is reached without the proxy. */
  isInCluster: (address: string) => boolean;
}

export function endpointOf({ hostname, port, protocol }: URL): Endpoint {
  return {
    host: bareHost(hostname),
    port: port === '' ? (protocol === 'https:' ? 443 : 80) : Number(port),
  };
}

/** Returns the route through a proxy, or undefined for a direct connection. Throws if the request must not be sent. */
export async function proxyRoute(
  url: URL,
  variables: OutboundVariables,
  guard?: Guard,
): Promise<ProxyRoute | undefined> {
  const name = url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY';
  const { host, port } = endpointOf(url);
  const isDirect = (each: string): boolean =>
    isLoopback(each) || listsHost(variables.NO_PROXY, { host: each, port });
  const setting = variables[name];
  if (!setting || isDirect(host)) return undefined;
  const proxy = parseProxy(name, setting);
  if (!guard || (!isIP(host) && listsHost(variables.GANTRY_PROXY_TRUSTED_HOSTS, { host, port })))
    return { proxy };
  // Give the proxy the address that the guard checked. Given the name, the proxy could get a different answer
  // from DNS, which the tenant may control.
  const address = isIP(host) ? host : await allowedAddress(host, guard);
  return isDirect(address) || guard.isInCluster(address) ? undefined : { proxy, address };
}

async function allowedAddress(host: string, { lookup }: Guard): Promise<string> {
  try {
    const found = (await promisify(lookup)(host, { all: true })) as LookupAddress[];
    // Prefer an IPv4 address, because many proxies have no IPv6 route.
    return (found.find(({ family }) => family === 4) ?? found[0]!).address;
  } catch (error) {
    if (!/^(ENOTFOUND|EAI_AGAIN)$/.test((error as NodeJS.ErrnoException).code ?? '')) throw error;
    throw new Error(`${messageOf(error)}; ${trustedHostsAdvice}`, { cause: error });
  }
}

export const trustedHostsAdvice =
  'to let the proxy resolve the host name, a cluster administrator can add it to GANTRY_PROXY_TRUSTED_HOSTS';

/** Parses the value of the proxy variable `name`. The scheme defaults to http. Throws if the value is invalid. */
export function parseProxy(name: string, value: string): URL {
  const text = value.includes('://') ? value.trim() : `http://${value.trim()}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  // Reject a path, query or fragment. It may be the rest of a password with an unencoded "/", "?" or "#".
  if (url && /^https?:$/.test(url.protocol) && url.pathname + url.search + url.hash === '/') return url;
  throw new Error(
    `${name} must be an http or https URL, such as http://user:password@proxy.example.com:3128; percent-encode special characters in the password`,
  );
}

/** Returns whether a list in the syntax of NO_PROXY includes the endpoint. */
export function listsHost(list: string | undefined, { host, port }: Endpoint): boolean {
  const name = host.toLowerCase().replace(/\.$/, '');
  return (list ?? '')
    .toLowerCase()
    .split(/[\s,]+/)
    .some((entry) => {
      if (entry === '*') return true;
      const [, pattern = entry, onlyPort] = /^(\[.+\]|[^:]+)(?::(\d+))?$/.exec(entry) ?? [];
      if (pattern === '' || (onlyPort !== undefined && Number(onlyPort) !== port)) return false;
      return isIP(name) ? hasAddress(bareHost(pattern), name) : hasName(pattern, name);
    });
}

function hasAddress(range: string, address: string): boolean {
  try {
    return addressRanges(range).check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4');
  } catch {
    // The entry is a host name.
    return false;
  }
}

/** `example.com` includes that host and its subdomains. `.example.com` and `*.example.com` include only the subdomains. */
function hasName(pattern: string, name: string): boolean {
  const domain = pattern.replace(/^\*(?=\.)/, '').replace(/\.$/, '');
  return domain.startsWith('.') ? name.endsWith(domain) : name === domain || name.endsWith(`.${domain}`);
}
