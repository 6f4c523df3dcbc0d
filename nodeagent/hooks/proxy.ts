/**
 * Gives a container the node's proxy variables, as far as `--share-proxy` allows (design 0128).
 *
 * Invariant: by default no container gets a proxy's password, because every tenant can start a builder and read its
 * environment.
 */
import { isIP } from 'node:net';
import { systemNamespace } from '../../api/kinds/names.ts';
import type { Service } from '../../api/kinds/resources.ts';
import { hostAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { isLoopback } from '../../lib/ip-address.ts';
import { inBothCases, outboundVariables } from '../../lib/outbound/environment.ts';
import { endpointOf, parseProxy } from '../../lib/outbound/route.ts';
import { proxyProblemVariable } from '../builds/builder-inputs.ts';
import { containerHostName } from '../dns/container-host-name.ts';
import { kubernetesZone } from '../dns/zone.ts';
import { allAddresses } from '../network/ip-family.ts';
import type { NodeOutbound } from '../node/node-facts.ts';
import { isBuilderOrDeployer } from './fetch.ts';
import { type Start, type StartHook, setVariables, variablesOf } from './hook.ts';

const proxyNames = ['HTTPS_PROXY', 'HTTP_PROXY'] as const;
/** Keeps NO_PROXY below the kernel's limit of 128 KiB for one variable. */
const maxServices = 200;

export const proxyHook: StartHook = async (start) => {
  const { outbound } = start.node;
  const names = proxyNames.filter((name) => outbound?.variables[name]);
  if (!outbound || names.length === 0 || !isEligible(start, outbound)) return undefined;
  const own = outboundVariables(variablesOf(start));
  if (proxyNames.some((name) => own[name] !== undefined)) return undefined;
  const proxies = names.map((name) => [name, parseProxy(name, outbound.variables[name]!)] as const);
  const problem = proxies.map(([, url]) => whyWithheld(url, start)).find(Boolean);
  if (problem) {
    const message = `the task does not get the proxy of node ${start.node.name}, because ${problem}`;
    start.onEvent('Warning', 'ProxyNotShared', message);
    if (isBuilderOrDeployer(start.container)) setVariables(start, { [proxyProblemVariable]: message });
    return undefined;
  }
  const listed = [own.NO_PROXY, outbound.variables.NO_PROXY].flatMap((list) => list?.match(/[^\s,]+/g) ?? []);
  // Most programs understand * only as the whole value.
  const NO_PROXY = listed.includes('*') ? '*' : [...new Set([...listed, ...directHosts(start)])].join();
  setVariables(
    start,
    inBothCases({ ...Object.fromEntries(proxies.map(([name, url]) => [name, textOf(url)])), NO_PROXY }),
  );
  return undefined;
};

/** Always names the scheme and the port, because programs have different defaults. */
function textOf(proxy: URL): string {
  return `${proxy.href.slice(0, -1)}${proxy.port ? '' : `:${endpointOf(proxy).port}`}`;
}

function isEligible({ container, record }: Start, { shareProxy }: NodeOutbound): boolean {
  const { metadata, spec } = record.task;
  if (shareProxy === 'none' || spec.offline) return false;
  // Gantry's own tasks, such as the ingress proxy and the registry, connect only within the cluster.
  const isGantrys = metadata.namespace === systemNamespace && container.image === undefined;
  return isBuilderOrDeployer(container) || (shareProxy === 'all' && !isGantrys);
}

function whyWithheld(proxy: URL, { node, spec }: Start): string | undefined {
  if (spec.networkNamespace && isLoopback(endpointOf(proxy).host))
    return "tasks cannot reach the node's loopback address; give the node another address of the proxy";
  if (node.outbound?.shareProxy === 'auto' && (proxy.username || proxy.password))
    return "its URL has a login; an administrator can share it with '--agent-flag share-proxy=builds'";
  return undefined;
}

/** Lists only the Services of the task's own namespace, because it may not know those of the others. */
function directHosts({ node, record }: Start): string[] {
  const { metadata, spec } = record.task;
  const zone = node.resolution?.zone ?? kubernetesZone;
  const api = node.linkedServices?.('default').find((service) => service.metadata.name === 'kubernetes');
  const services = node.linkedServices?.(metadata.namespace ?? '') ?? [];
  return [
    ...['localhost', '127.0.0.1', '::1', '0.0.0.0', containerHostName(record.task), `.${kubernetesZone}`],
    ...['svc', 'task', 'pod'].flatMap((kind) => [`.${kind}`, `.${kind}.${zone}`]),
    // Many programs match no ranges, so the addresses that a task is likely to use are listed one by one.
    ...allAddresses(node),
    ...allAddresses(record),
    node.apiAccess?.variables['KUBERNETES_SERVICE_HOST'],
    ...(spec.hostAliases ?? []).flatMap(({ hostnames }) => hostnames ?? []),
    'host.docker.internal',
    ...[...(api ? [api] : []), ...services.slice(0, maxServices)].flatMap(hostsOf),
  ].flatMap((host) => host || []);
}

function hostsOf({
  metadata: { name, namespace, annotations },
  spec: { clusterIP = '' },
}: Service): string[] {
  const alias = annotations?.[hostAnnotation]?.match(/^[\w.-]{1,253}$/) ?? [];
  return [name, `${name}.${namespace}`, ...alias, ...(isIP(clusterIP) ? [clusterIP] : [])];
}
