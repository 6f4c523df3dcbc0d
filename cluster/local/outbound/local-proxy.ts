/** An HTTP proxy on the machine's localhost, which nodes and tasks reach on the same port of the gateway. */
import { isLoopback } from '../../../lib/ip-address.ts';
import type { OutboundVariables } from '../../../lib/outbound/environment.ts';
import { endpointOf, parseProxy } from '../../../lib/outbound/route.ts';

function localProxies(variables: OutboundVariables): [name: string, url: URL][] {
  return (['HTTPS_PROXY', 'HTTP_PROXY'] as const).flatMap((name) => {
    const url = variables[name] ? parseProxy(name, variables[name]) : undefined;
    return url && isLoopback(endpointOf(url).host) ? [[name, url]] : [];
  });
}

export function localProxyPorts(variables: OutboundVariables): number[] {
  return localProxies(variables).map(([, url]) => endpointOf(url).port);
}

/** Returns the variables with the gateway's address in place of a proxy's localhost. */
export function throughGateway(variables: Record<string, string>, address: string): Record<string, string> {
  const changed = localProxies(variables).map(([name, url]) => {
    url.hostname = address;
    return [name, url.href.replace(/\/$/, '')];
  });
  return { ...variables, ...Object.fromEntries(changed) };
}
